// Package lab holds what measures and attacks Stoker from outside. It is empty itself; its packages are, from the lowest:
//
//   - rig: a cluster of real processes on loopback, and those who use it: users, their jobs and pictures, workers. switchboard: the
//     network between nodes, with faults.
//   - faultdisk: a block device whose writeback fails, and flipped bits in a Raft log.
//   - drive: the load, in a closed or an open loop, and what it took. report: figures as tables, JSON and Markdown.
//   - judge: the model of what clients may see. variant: a program that differs in a few lines. faketime: one whose wall clock can be set.
//   - campaign: load and faults on three real processes, with a verdict; `bench failover` and `bench queue-chaos` choose from its faults.
//   - bench: `stoker bench …`, how fast it is, alone and beside other systems.
//   - jobbench: the benchmarks of whole jobs. floor and peers: the systems that benchmarks compare with.
//   - proof: `go run ./proof …`, whether what is promised holds. But for campaign, its commands are tests of the packages that they try,
//     which it runs with what was asked for. powercut, disks that lose what was not synced, is such tests alone.
//
// # Invariants
//
//   - Only loopback is dialled, by processes and in folders that the lab made.
//   - A figure in a report was measured in the run that it speaks of.
//   - Chance comes from a seed, which is printed.
//
// # Why not …
//
//   - … bench and campaign in tests, too? Operators run them from the program that they have, on machines without the source.
package lab
