// Package jobbench is `stoker bench job`: the throughput and CPU cost of whole jobs, with their
// images, on Stoker and on the systems that it is compared with.
//
// A phone creates a job, uploads four photos, confirms and executes it. A worker leases the items,
// downloads each photo, uploads a result of the same size and a 30 kB preview, and reports. The
// phone then reads the job and downloads the previews and results. In the figures, an image is one
// item: a photo, its result and its preview.
//
// [Job] compares Stoker with package floor, with a service on PostgreSQL and SeaweedFS, or with
// another Stoker binary. [Sustained] runs the same load until ten times as many images are stored.
//
// # Invariants
//
//   - One load generator drives every system through the same routes.
//   - Every upload is unique, and every download is compared with it byte for byte.
//   - The clock and the CPU counters stop only when all three copies of every upload exist, so a
//     system gains nothing by deferring a copy.
//   - Only one system runs at a time, on a new directory of a real disk that is removed afterwards.
//   - A ratio compares two measurements of the same round.
//
// # Why not …
//
//   - … package client for the load? It hashes and retries, and the load generator shares the
//     host's cores with the servers.
//   - … let phones poll for the end of a job? A slower system would receive more polls per job. The
//     generator's workers notify the phone in memory, as a push notification would.
//   - … keep the systems running between rounds? Their files would fill the disk, and the background
//     work of one would slow down the next.
//   - … a profiling route on the nodes? It would be one more route to secure in production.
package jobbench
