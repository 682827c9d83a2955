// Package usage serves GET /admin/usage, a report made from the state machine's daily totals.
//
// # Invariants
//
//   - A report reads only the daily totals. Its cost depends on the number of days, presets and
//     products, and not on the number of users, jobs or payments.
//   - All figures of a report come from one view.
//   - Money is summed as integers and returned as decimal text. Currencies are never added together,
//     and test payments appear only in the list of products.
//
// # Why not …
//
//   - … SQL over the jobs and the ledger? Its cost grows with the data, and it would have to read
//     the archive.
//   - … Prometheus counters? They restart with a process, count replayed entries again, and are not
//     in backups.
//   - … one total in a base currency? That needs exchange rates, which the cluster does not have.
package usage
