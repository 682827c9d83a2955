// Package tryit has the operator routes behind the dashboard's Try it page. The page submits a job
// through the app routes, as a test user. This package issues that user's token, relays its
// uploads and reports the progress of running items.
//
// # Invariants
//
//   - A token is issued only for an account that has the test marker and that nobody can sign in
//     to: it has no device, email address, linked identity or alias. The caller cannot name the user.
//   - Each token is in the audit log before it is issued. It ends with the operator's token.
//   - Credits come from ordinary grants, so the ledger balances.
//   - An upload is relayed only to an input of a test user's job. The caller supplies no URL or key.
//
// # Why not
//
//   - POST /auth/anon from the browser. It counts as a sign-up, receives start credits, depends on
//     App Check and leaves a device hash that opens the account.
//   - A state machine command for test users. Import already creates a user with a chosen ID, plan
//     and provider.
//   - The scope operate. A test user's credits can be merged into a real account, so issuing its
//     token needs the same scope as granting credits.
//   - Uploading from the browser to the presigned URL. That needs a wider connect-src, CORS on the
//     public URL or the external bucket, and a network route from the operator to either.
package tryit
