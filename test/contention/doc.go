// Package contention lets each recipe of package recipes contend with its counterpart in Curator, kazoo or etcd's
// client, while leaders are killed, networks are cut and clients are paused.
//
// # Idea
//
// The test is the referee. It starts five agents, each a process in its own network: two with package recipes, and one
// for each other library. An agent makes the calls that the referee names, and decides nothing. The referee records
// when each call began and ended, and package check judges these records.
//
// A place is one recipe at one name, in the layout of one family. An actor is one user of a place, inside an agent. The
// actors of package recipes are "ours". Those of one place and agent share a client. If one of them hangs, the test
// fails. The other actors are "foreign", and each has its own session. Their libraries can leave entries behind after a
// fault. So a foreign actor is replaced after an error, or if it hangs after a fault.
//
// # What a holder can claim
//
// A foreign holder that was paused or cut off does not know that it has lost. So its hold counts only until the last
// moment at which the servers still had its entry. Our holder gets no such allowance. Its hold counts until the last
// moment at which its context had not ended. Faults of clients begin when these hold locks and items.
//
// # The agents' protocol
//
// A request is the line "ACTOR OPERATION ARGUMENTS". The reply is "ACTOR ok RESULTS" or "ACTOR failed REASON". Our
// agent replies "ACTOR broken REASON" for an error that the recipe must not return. A foreign agent may also send
// "failed" unasked, when a session ends. An actor has one request at a time, except that close may interrupt it. The
// reply to close is "ACTOR closed".
//
//	open FAMILY RECIPE PATH    makes the actor
//	lock, rlock, unlock        take and release a lock, a place of a semaphore, or the leadership
//	confirm                    fails if the hold is lost; returns its token, and ours also the time
//	poll-err, poll-done        ours only: watch the hold's context for a moment; return the last time when it was live
//	begin-write, end-write     ours only: begin a write that the hold guards; send it, and return whether it was refused
//	put VALUE PRIORITY         adds an item to a queue
//	take, done                 return an item's value, and finish that item; ours returns refused if it is lost
//	add                        adds 1 to a counter or a configuration, or draws an id; returns the number
//	get, watch NUMBER          ours only: read the number; wait until the watch has reached it, and return what it has
//	set, remove, wait NAME     use a barrier
//	enter NAME, exit           use a double barrier
//	join VALUE, leave          use a group
//	sees VALUE WANTED          waits a moment for a member to be there (true) or gone (false); returns if it is there
//	alive                      foreign only: fails if the session has ended
package contention
