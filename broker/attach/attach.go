// Package attach owns the protocol between the sessions of a node and a group that may be led on any node. A batch is applied exactly once
// and in order; the group's answers and deliveries arrive exactly once and in order, whichever leaders and connections are lost. Only the
// confirm of a message may arrive twice, if other messages of its batch were parked.
//
// Its two cores decide and never act. Client is the sessions' side of one group, Server the leader's. Both receive events through their
// methods and return Actions, which broker/link carries out in order. The package has no lock, goroutine, clock or I/O.
//
//  1. Client.Propose keeps a batch until it is known to be applied and its requests are answered.
//  2. Client.Search asks a candidate leader to attach this node. The request lists the deliveries that have reached the sessions; the
//     leader resends the rest, and Client.Attached resubmits the unanswered batches. The queue machine detects duplicates.
//  3. Every attachment has its own number, the epoch. Messages with another epoch are dropped.
//  4. Senders to a leaderless group get backpressure, and are rejected after a while: see backlog.go and breaker.go.
package attach
