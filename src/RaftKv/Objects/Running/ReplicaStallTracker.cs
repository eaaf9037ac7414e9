namespace RaftKv.Objects;

/// <summary>
/// Blocks a replica at a command that it cannot read, or that throws locally although its caller may have seen it succeed. The replica declares the
/// position, and a replica that has applied the command then stores a snapshot. Not thread-safe.
/// </summary>
internal sealed class ReplicaStallTracker(ObjectHostServices host, ObjectKeyLayout keyLayout, ReplicaRoster roster)
{
    // Calls wait this long even if no other replica runs, because one may be starting, or its snapshot may be in flight. After that the replica
    // reports a fault, and still waits for the snapshot.
    private static readonly TimeSpan StallTimeBeforeFault = TimeSpan.FromSeconds(3);

    private readonly StoredObjectReader _reader = new(host.Reader, keyLayout);
    private volatile StalledCommand? _stalledCommand;

    /// <summary>Whether the replica is stalled. Thread-safe.</summary>
    public bool IsStalled => _stalledCommand is not null;

    /// <param name="entry">The command's entry.</param>
    /// <param name="commandIndex">The command's index in the entry.</param>
    /// <param name="fault">The exception that <see cref="CheckStillStalled"/> throws if the stall is not resolved in time.</param>
    public void BeginStall(KeyValue entry, int commandIndex, Exception fault)
    {
        _stalledCommand = new StalledCommand(entry.Key, new CommandPosition(entry.ModRevision, commandIndex), fault, host.Node.Time.GetTimestamp());
        roster.StalledAtRevision = entry.ModRevision;
    }

    /// <summary>Lets the replica try the command again.</summary>
    public void ClearStall() => _stalledCommand = null;

    /// <summary>
    /// Returns whether the replica is still stalled. Throws the fault instead once the stall has lasted too long for calls to wait.
    /// </summary>
    public bool CheckStillStalled()
    {
        if (_stalledCommand is not { Position: var position } stalledCommand)
            return false;
        if (_reader.HasFailureRecord(position) || _reader.ReadSnapshotHeader()?.CheckpointRevision > position.Revision
            || host.Reader.Get(stalledCommand.Key.Span)?.ModRevision != position.Revision)
        {
            _stalledCommand = null;
            return false;
        }
        roster.Refresh();
        return host.Node.Time.GetElapsedTime(stalledCommand.StalledAt) < StallTimeBeforeFault ? true : throw stalledCommand.Fault;
    }

    private sealed record StalledCommand(ReadOnlyMemory<byte> Key, CommandPosition Position, Exception Fault, long StalledAt);
}
