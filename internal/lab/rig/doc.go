// Package rig is a cluster of real processes on loopback, and those who use it: users with credits, their jobs and pictures, workers. All
// commands of the lab that measure speed begin here.
//
// [Start] founds a cluster and starts it; [Join] takes one that runs. [Wire] is the client of those who measure. What the nodes' processes
// cost is told by [Used] and [Memory].
//
// # Invariants
//
//   - Only loopback is dialled, unless somebody names an operator.toml of a cluster elsewhere.
//   - Nothing is left behind: no process, and no folder but one that was named.
//
// # Why not …
//
//   - … package client for the load? It retries, parses and takes care; the load shares two cores with what it measures, so it speaks HTTP
//     with fasthttp's client and looks at answers only where the next call needs them.
//   - … [Wire] for package campaign, too? There an answer that is lost is what counts. fasthttp learns that a kept connection has ended by
//     losing a request on it; net/http knows before.
package rig
