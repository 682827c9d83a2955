package client

import (
	"context"
	"net/http"
)

// TestUserRequest selects a test user.
type TestUserRequest struct {
	Plan string `json:"plan" limit:"required,max=100"`
	// The balance that the user needs. The cluster grants the difference.
	Credits int64 `json:"credits,omitzero" limit:"min=0,max=1000000000000"`
}

// TestUser is an account that operators use to run jobs without an app.
type TestUser struct {
	UserID  string `json:"user_id"`
	Plan    string `json:"plan"`
	Credits int64  `json:"credits"`
	Token   string `json:"token"` // An app token that can run jobs for up to one hour.
}

// TestUser returns a token for the test user of a plan, who then has at least the given credits.
func (o *Operator) TestUser(ctx context.Context, plan string, credits int64) (TestUser, error) {
	return write[TestUser](ctx, o, http.MethodPost, "/admin/test-users", TestUserRequest{Plan: plan, Credits: credits})
}

// TestInput is an input file of a test user's job that a node has stored.
type TestInput struct {
	Key string `json:"key"`
}
