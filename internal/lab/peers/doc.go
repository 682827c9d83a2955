// Package peers builds and finds the programs of the systems that the benchmarks compare Stoker with.
//
// Each directory in _peers is the source of one program, which is built as a module of its own on
// first use. Its go.mod and go.sum have other names, because a module cannot embed another module.
//
// # Invariants
//
//   - No peer's code is linked into Stoker, and Stoker's module requires none of their libraries.
//   - The error for a missing program says how to install it.
//
// # Why not …
//
//   - … depend on the peers' libraries? They are larger than Stoker, and we would have to upgrade them.
package peers
