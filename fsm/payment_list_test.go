package fsm

import "testing"

func TestPayment_amounts(t *testing.T) {
	for _, c := range []struct {
		payment        Payment
		price, revenue int64
	}{
		{Payment{Money: "4.99 EUR"}, 499, 499},
		{Payment{Money: "500 JPY"}, 50000, 50000},
		{Payment{Money: "500.00 JPY"}, 50000, 50000},
		{Payment{Money: "-0.50 USD"}, -50, -50},
		{Payment{Money: "4.99 EUR", Refunded: Whole / 2}, 499, 250},
		{Payment{Money: "4.99 EUR", Refunded: Whole / 2, Disputed: Whole}, 499, 0},
		{Payment{Money: "90000000000000 VND", Refunded: Whole / 4}, 9e15, 675e13},
		{Payment{Money: "4.99 EUR", Detail: &PaymentDetail{Sandbox: true}}, 499, 0},
		{Payment{Money: "NaN EUR"}, 0, 0},
		{Payment{}, 0, 0},
	} {
		if price, revenue := c.payment.PriceHundredths(), c.payment.RevenueHundredths(); price != c.price || revenue != c.revenue {
			t.Errorf("%+v: price %d and revenue %d, want %d and %d", c.payment, price, revenue, c.price, c.revenue)
		}
	}
}
