package usage

import (
	"fmt"
	"strings"

	"github.com/akfldk1028/stoker/client"
	"github.com/akfldk1028/stoker/fsm"
)

// The currencies that do not have two decimals, from https://docs.stripe.com/currencies.
const (
	zeroDecimalCurrencies  = " BIF CLP DJF GNF ISK JPY KMF KRW MGA PYG RWF UGX VND VUV XAF XOF XPF "
	threeDecimalCurrencies = " BHD JOD KWD OMR TND "
)

func revenue(sum fsm.Revenue) client.Revenue {
	return client.Revenue{
		Currency: sum.Currency, Payments: sum.Payments,
		Gross: decimal(sum.Gross, sum.Currency), Refunded: decimal(sum.Refunded, sum.Currency),
		Disputed: decimal(sum.Disputed, sum.Currency), Net: decimal(sum.Net(), sum.Currency),
	}
}

// decimal formats thousandths with the currency's usual decimals, or with more if it needs them.
func decimal(thousandths int64, currency string) string {
	whole, fraction := thousandths/1000, thousandths%1000
	switch code := " " + currency + " "; {
	case fraction == 0 && strings.Contains(zeroDecimalCurrencies, code):
		return fmt.Sprint(whole)
	case fraction%10 != 0 || strings.Contains(threeDecimalCurrencies, code):
		return fmt.Sprintf("%d.%03d", whole, fraction)
	}
	return fmt.Sprintf("%d.%02d", whole, fraction/10)
}
