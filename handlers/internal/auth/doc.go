// Package auth identifies the caller of a route. It verifies app JWTs, worker and operator tokens,
// dashboard session cookies and signed stream URLs, and it issues JWTs, cookies and signatures.
//
// # Invariants
//
//   - A token that is revoked opens nothing more. An operator's is looked up in
//     what the cluster has acknowledged, on every request; only a look (GET) on a
//     node that has no leader is answered by what the node knows, which may be
//     before the revocation, and shows no more than what was true then. A worker's
//     and the keys of users' tokens are looked up in a state at most node.Trust old, for which
//     a revocation waits before it is answered. Users are looked up again in every command and
//     every linearizable read: a revoked user changes nothing from the entry on that
//     revokes it, and sees at most a node that was told ?consistency=stale and is behind.
//   - A test user's token is valid only while the operator's token that requested it is. It cannot
//     obtain another token.
//   - A refusal for want of scope, or of a good token, writes no entry.
//
// # Why not …
//
//   - the JWT library's own key set and validation: they accept every algorithm a
//     key may have and say in one error what the contract tells apart in three.
//     jwt.go pins HS256 first and then asks the library for the signature.
//   - the plan in the token: it would be right until the operator changes it.
package auth
