using RaftKv.Node.Driver.Inputs;
using RaftKv.Node.Notices;
using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Driver;

/// <summary>Accepts the driver's work for the log. No call blocks; each result comes back to the driver as an input.</summary>
internal interface ILogSink
{
    /// <summary>
    /// Makes a Ready's batch durable, sends its <see cref="Ready.SendAfterPersist"/>, and then responds with <see cref="PersistedInput"/>. Readys are
    /// processed in order of their numbers, and one response may cover several. The sink does not use a Ready after it has responded.
    /// </summary>
    /// <remarks>The core bounds the backlog: on a leader by its uncommitted bytes, on a follower by the leader's in-flight window.</remarks>
    void Persist(Ready ready);

    /// <summary>Reads entries from the log and responds with <see cref="LogReadInput"/>.</summary>
    void Read(LogRange range);

    /// <summary>
    /// Records, after all earlier work, that a snapshot is about to be installed, and responds with <see cref="InstallBegunInput"/>. The driver
    /// submits no other work until <see cref="EndInstall"/> has completed.
    /// </summary>
    void BeginInstall(LogPosition position, Configuration configuration);

    /// <summary>
    /// Restarts the log after the snapshot that the state machine has installed, and responds with <see cref="InstallEndedInput"/>.
    /// </summary>
    void EndInstall();

    /// <summary>
    /// Releases the log's prefix through an entry, and responds with <see cref="ReleasedInput"/>. Only one release may be in flight.
    /// </summary>
    void Release(LogIndex through);

    /// <summary>
    /// Records that the log has lost entries, so that the member asks to be readmitted at its next start. There is no response, because the member
    /// stops.
    /// </summary>
    void Doubt();

    /// <summary>
    /// Records, after all earlier work, that the state machine's state is untrusted until <see cref="EndInstall"/>, and responds with
    /// <see cref="StateDistrustedInput"/>.
    /// </summary>
    void Distrust();

    /// <summary>Resets the count of rebuilds, because the whole state has since matched the majority's. There is no response.</summary>
    void Trust();

    /// <summary>Serves another member's repair request from the log, after all earlier work, and sends the response through the transport.</summary>
    /// <param name="to">The requesting member.</param>
    /// <param name="ask">The entries that it lacks.</param>
    void Serve(NodeId to, RepairAsk ask);

    /// <summary>Restores entries that were lost to damage, and responds with <see cref="RepairDoneInput"/>.</summary>
    void Mend(ReadOnlyMemory<Entry> entries);

    /// <summary>
    /// Releases the log through the state machine's durable position if that removes the damage. Responds with <see cref="RepairDoneInput"/> either
    /// way.
    /// </summary>
    /// <param name="machine">The last command that is durable in the state machine.</param>
    void ReleaseDamage(LogPosition machine);

    /// <summary>Discards the log and starts a new one under a new incarnation. Responds with <see cref="RepairDoneInput"/>.</summary>
    /// <param name="machine">The last command that is durable in the state machine. The new log continues from it.</param>
    void BeginAnew(LogPosition machine);

    /// <summary>Runs <see cref="Persistence.EntryRepair.SetAside"/> after all earlier work. Responds with <see cref="RepairDoneInput"/>.</summary>
    void SetLogAndStateAside();
}
