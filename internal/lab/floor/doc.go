// Package floor is the least that a Go service must do to run a job on three nodes. `stoker bench
// job --against floor` compares Stoker's CPU time with it.
//
// It has Stoker's routes for one job's life. Each node keeps its own jobs in memory. There are no
// credits, tokens, signatures, timeouts or logs, and nothing is deleted.
//
// # Invariants
//
//   - The node that receives an image computes its MD5 and SHA-256 once. No other node hashes it.
//   - Copies travel over HTTP/1.1 with TLS, to both other nodes at once.
//   - An upload is acknowledged only after all three nodes have synced the file and its directory.
//   - Nothing else is done: a body is buffered whole, written once under its final name, and
//     downloaded with sendfile.
//
// # Why not …
//
//   - … append images to a shared file, which needs one sync instead of two? Deleting an image would
//     then need compaction, whose cost a short benchmark does not show.
//   - … net/http? Stoker serves clients with fasthttp, which costs less per request.
package floor
