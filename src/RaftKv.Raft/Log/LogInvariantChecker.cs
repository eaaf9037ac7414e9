using System.Runtime.InteropServices;

namespace RaftKv.Raft.Log;

/// <summary>
/// Checks that the log is consistent, and that no committed entry and no payload has changed since the last audit. The cost is proportional to the
/// number and size of the entries in memory.
/// </summary>
internal sealed class LogInvariantChecker
{
    private List<AuditedEntry> _previous = [];
    private List<AuditedEntry> _current = [];
    private LogPosition _committed;

    /// <param name="log">The log.</param>
    /// <param name="commit">The last entry known to be committed.</param>
    public void Run(RaftLog log, LogIndex commit)
    {
        log.Audit();
        // The entry that was committed at the last audit must still be in the log, unless it has been compacted.
        Invariant.Check(log.Base.Index >= _committed.Index || log.Contains(_committed));
        _current.Clear();
        for (LogIndex index = log.FirstInMemory; index <= log.LastIndex; index = index.Next)
            _current.Add(new AuditedEntry(log[index], Checksum(log[index])));
        foreach (ref readonly AuditedEntry previous in CollectionsMarshal.AsSpan(_previous))
            CheckUnchanged(previous, log.FirstInMemory);
        (_previous, _current) = (_current, _previous);
        if (log.TermAt(commit) is { } term)
            _committed = new LogPosition(term, commit);
    }

    private void CheckUnchanged(in AuditedEntry previous, LogIndex first)
    {
        long offset = previous.Entry.Index.Value - first.Value;
        if (offset < 0 || offset >= _current.Count)
            return;
        AuditedEntry current = _current[(int)offset];
        bool isPayloadUnchanged = current.Entry != previous.Entry || current.Checksum == previous.Checksum;
        Invariant.Check(isPayloadUnchanged);
        bool committedEntryStays = previous.Entry.Index > _committed.Index || current.Entry.Position == previous.Entry.Position;
        Invariant.Check(committedEntryStays);
    }

    private static uint Checksum(Entry entry) => Crc32C.Compute((uint)entry.Kind, entry.Payload.Span);

    private readonly record struct AuditedEntry(Entry Entry, uint Checksum);
}
