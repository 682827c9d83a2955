package payment

import "testing"

func TestMoney_UsesTheCurrencysDecimals(t *testing.T) {
	for currency, want := range map[string]string{"eur": "51.20 EUR", "jpy": "5120 JPY", "kwd": "5.120 KWD", "": ""} {
		if got := money(5120, currency); got != want {
			t.Errorf("5120 %s is %q, want %q", currency, got, want)
		}
	}
}
