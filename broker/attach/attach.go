// Package attach owns the protocol between the sessions of a node and a group that may be led anywhere. A batch is applied exactly once
// and in order; what the group answers and delivers arrives exactly once and in order, whichever leaders and connections are lost. Only the
// confirm of a message may come twice, if others of its batch have waited for their queue.
//
// Its two cores decide and never act. Client is the sessions' side of one group, Server the leader's. Both are told what has happened by
// their methods and give what is to be done as Actions, which broker/link carries out in order. There is no lock, goroutine, clock or I/O
// in here.
//
//  1. Client.Propose keeps a batch until it is known to be applied and its requests are answered.
//  2. Client.Search asks a node to be the leader. What it asks with says which deliveries have reached the sessions; the leader says again
//     what has not, and Client.Attached hands in again what is not answered. The queue machine recognises what it has.
//  3. Every attachment has a number of its own, its epoch. What comes under another one is dropped.
//  4. Who waits for a group that has no leader is held back, and after a while refused: see backlog.go and breaker.go.
package attach
