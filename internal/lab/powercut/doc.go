// Package powercut is `proof powercut`: the power of a node goes at every moment at which something became durable.
//
// One real process of the very program that ships works under strace, on a folder of which everything is known: what each system
// call wrote where, and which fsync made it durable. From that the folder is put together as it is after a power cut at the end of
// each sync: what was synced before is there, and of what was written since, a random part of the pages. A node is started on each
// such folder. It must start, and its state must be that after the last answer that was received before the cut, or after the
// request that was on its way, bit by bit, in every table a user or a worker can see.
//
// A second, short run covers the node that receives copies over a stream. It traces one node of two while the other accepts
// uploads. At the moment of each acknowledgment, the synced data of the traced node must contain every upload so far.
//
// # Invariants
//
//   - A write may reach the disk from the moment it begins; it must be there once a sync that began after its end has returned. Not
//     before, and not by luck: no more is assumed of the file system than that it keeps the order of changes of one folder's entries.
//     An entry is durable when its folder was synced, not when the file was.
//   - What the trace is understood to say is held against the real folder at the end, byte by byte; a call that is not understood is
//     an error.
//   - Requests are made one after the other, so there is one state that is right, or two.
//
// # Why not …
//
//   - … a file system that is told to lose writes (dm-flakey, LazyFS)? It needs root, and FUSE or the kernel's modules; it cuts at
//     few moments, since each wants a run of its own. A trace is cut at all moments of one run.
//   - … a wrapper around files in the program? bbolt takes an *os.File, and the program that is proved would not be the one that ships.
package powercut
