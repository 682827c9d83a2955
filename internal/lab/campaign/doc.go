// Package campaign is `stoker bench campaign` and `proof campaign`: three real processes of Stoker in a temporary folder, under the load of many users and
// workers, struck by one fault after another for as long as it is told to, and judged.
//
// Each user's operations are recorded with the time of their call and of their return, and are held against the model of package
// judge when the user is retired, after a few hundred of them. So nothing that was done an hour ago has to be in memory, and no
// history becomes too long to be decided. What is proved at the end is that what retired users had is still so, on every node.
//
// # Invariants
//
//   - What a client is not told, it does not know: an answer that was lost makes an outcome unknown, unless the same request
//     under the same key is answered later.
//   - Faults come one after the other, in an order that the seed decides, each kind as often as any other. After each, all nodes
//     must serve again; a majority is well at any time but when all are killed.
//   - A fault that this machine cannot have is said to be not run, loudly, in the progress and the report.
//   - Only processes that it started itself are hurt, and none outlives it.
//
// [QueueChaos] is a campaign against workers and nodes alone. [Failover] strikes leaders with the same faults, one at a time, and measures
// for how long clients wait.
//
// # Why not …
//
//   - … failover as flags of the campaign? Its pauses are those of a steady load at the nodes' own ports. The campaign's clients wait for
//     their answers, behind the switchboard.
//   - … the actors in package drive? That makes up for what was due during a fault, and keeps the time of each operation for hours.
package campaign
