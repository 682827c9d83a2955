// Package bench measures: what must be seen of queue and cluster, as commands that anybody can repeat.
//
// Some measure how fast: [Create], [Callback], [Grants], [Lifecycle], [Read] and [Mixed] are scenarios of one frame ([Speed]), which
// drives a cluster (package rig) with clients (package drive) and other systems beside it, in turn, round by round, and compares runs of
// one round. [Check] holds each against what was recorded.
//
// [QueueSim] drives the machine alone, in virtual time, and says how fair it is. [Queue] parks thousands of polls on three real processes and
// measures what an item takes from its commit to a worker. [Objects] sends pictures through the object store and through another S3 server
// beside it. [Growth] and [CatchUp] measure a large state. What strikes a cluster is in package campaign.
//
// Package jobbench measures whole jobs with their images, and package peers builds the systems to compare with.
//
// # Invariants
//
//   - A command prints figures it measured in this very run, and compares only figures of the same run: a machine's load
//     changes more between two runs than most code does.
//   - What a command asserts it also asserts in its test, with smaller numbers.
//   - Everything random comes from a seed that can be given.
//   - Only loopback is dialled, and nothing is left behind: no process, no folder. What is fetched and kept, once, in the user's
//     cache folder, are the programs of peers.
//   - A peer is driven by its own client library and by the same loop (package drive), in a process of its own. It syncs its disk
//     before it answers, unless its name says otherwise. The service over PostgreSQL has Stoker's routes, and so its client.
//
// # Why not …
//
//   - testing.B? These are whole systems, of several processes or an hour of virtual time; one run is the sample.
//   - … a fluid model for fairness in the test, instead of the machine? The machine is the product. The fluid share is what it
//     is compared with (Parekh and Gallager 1993: how far a packet system may fall behind generalized processor sharing).
//   - … the other S3 server as a dependency? It is a program, and its module would become ours to upgrade.
//   - … a load generator from outside? It would have to know the worker's protocol, sessions and fences.
package bench
