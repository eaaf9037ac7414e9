using System.Runtime.InteropServices;

namespace RaftKv.Raft.Log;

/// <summary>
/// Checks that the log is consistent, and that no committed entry and no payload has changed since the last audit. The cost is proportional to the
/// number and size of the entries in memory.
/// </summary>
internal sealed class LogInvariantChecker
{
    private List<ChecksummedEntry> _previousEntries = [];
    private List<ChecksummedEntry> _currentEntries = [];
    private LogPosition _commitPositionAtLastCheck;

    /// <param name="log">The log.</param>
    /// <param name="commitIndex">The last entry known to be committed.</param>
    public void Run(RaftLog log, LogIndex commitIndex)
    {
        log.CheckInvariants();
        // The entry that was committed at the last audit must still be in the log, unless it has been compacted.
        Invariant.Check(log.Base.Index >= _commitPositionAtLastCheck.Index || log.Contains(_commitPositionAtLastCheck));
        _currentEntries.Clear();
        for (LogIndex index = log.FirstIndexInMemory; index <= log.LastIndex; index = index.Next)
            _currentEntries.Add(new ChecksummedEntry(log[index], Checksum(log[index])));
        foreach (ref readonly ChecksummedEntry previous in CollectionsMarshal.AsSpan(_previousEntries))
            CheckUnchanged(previous, log.FirstIndexInMemory);
        (_previousEntries, _currentEntries) = (_currentEntries, _previousEntries);
        if (log.TermAt(commitIndex) is { } term)
            _commitPositionAtLastCheck = new LogPosition(term, commitIndex);
    }

    private void CheckUnchanged(in ChecksummedEntry previous, LogIndex firstIndexInMemory)
    {
        long offset = previous.Entry.Index.Value - firstIndexInMemory.Value;
        if (offset < 0 || offset >= _currentEntries.Count)
            return;
        ChecksummedEntry current = _currentEntries[(int)offset];
        bool isPayloadUnchanged = current.Entry != previous.Entry || current.Checksum == previous.Checksum;
        Invariant.Check(isPayloadUnchanged);
        bool isCommittedEntryPreserved = previous.Entry.Index > _commitPositionAtLastCheck.Index || current.Entry.Position == previous.Entry.Position;
        Invariant.Check(isCommittedEntryPreserved);
    }

    private static uint Checksum(Entry entry) => Crc32C.Compute((uint)entry.Kind, entry.Payload.Span);

    private readonly record struct ChecksummedEntry(Entry Entry, uint Checksum);
}
