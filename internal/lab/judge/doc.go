// Package judge holds what clients saw of a cluster against what they may see: whether a history of operations is linearizable,
// and what must hold of the end of it.
//
// A history is of one user, with its jobs and rules: nothing that a user's operations read or write is another's. Linearizability
// is decided by porcupine (github.com/anishathalye/porcupine, MIT; Lowe's refinement of Wing and Gong's algorithm): its memory of
// states seen with the same operations done is what makes histories of hundreds of operations decidable, and is not a matter of ten lines.
//
// # Invariants
//
//   - An operation whose outcome is not known may have had its effect at any time from its call on, or never: its interval has no end.
//   - A refusal says something of the state only if its code does. One that says that nothing was written had no effect.
//   - What the cluster does by itself (a dead item) is an operation that the auditor adds, with the whole time that it may have
//     happened in as its interval.
//   - A verdict that could not be reached in time is not one that all is well.
package judge
