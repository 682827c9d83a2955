package payment

import "testing"

func TestMoney_UsesTheCurrencysDecimals(t *testing.T) {
	for currency, want := range map[string]string{
		"eur": "51.20 EUR", "jpy": "5120 JPY", "kwd": "5.120 KWD", "isk": "51.20 ISK", "ugx": "51.20 UGX", "": "",
	} {
		if got := money(5120, currency); got != want {
			t.Errorf("5120 %s is %q, want %q", currency, got, want)
		}
	}
}

func TestStoreMoney_KeepsAThirdDecimal(t *testing.T) {
	for currency, want := range map[string]string{"EUR": "2.00 EUR", "JOD": "1.996 JOD"} {
		if got := storeMoney(1.996, currency); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
