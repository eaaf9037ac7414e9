using RaftKv.Node.Driver.Inputs;
using RaftKv.Node.Transport;
using RaftKv.Raft;

namespace RaftKv.Node.Driver;

/// <summary>Accepts work for the state machine. No call blocks; each result comes back to the driver as an input.</summary>
internal interface IApplySink
{
    /// <summary>
    /// Applies entries after all earlier ones and responds with <see cref="AppliedInput"/>. The core bounds the bytes in flight. The sink does not
    /// use the memory of <paramref name="entries"/> after it has responded.
    /// </summary>
    void Apply(ReadOnlyMemory<Entry> entries);

    /// <summary>
    /// Prepares to receive a snapshot from another member, and abandons any earlier one. The sink reports <see cref="StateProgressedInput"/>, and
    /// finally <see cref="StateFetchedInput"/> or <see cref="StateFailedInput"/>.
    /// </summary>
    /// <param name="fetch">The fetch number, which the responses carry.</param>
    /// <returns>The destination of the snapshot, or null if the state machine does not support snapshots.</returns>
    ISnapshotSink? Receive(long fetch);

    /// <summary>
    /// Waits for all earlier entries to be applied, moves the state machine to a position, and responds with <see cref="MachineInstalledInput"/>.
    /// </summary>
    /// <param name="position">The last entry that no longer needs to be applied.</param>
    /// <param name="format">The log format that is active at that entry.</param>
    /// <param name="hasState">Whether to install the last fetched snapshot first. False on a witness.</param>
    void Install(LogPosition position, LogFormat format, bool hasState);
}
