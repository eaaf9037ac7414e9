using RaftKv.Raft.Messages;

namespace RaftKv.Raft.Roles;

/// <summary>
/// Handles append requests on a follower (Raft 5.3). Entries are accepted only if the preceding entry matches, and a conflicting suffix is truncated.
/// Without that check, logs could differ before an entry that they share.
/// </summary>
internal static class AppendRequestHandler
{
    public static ReceiveStatus Receive(Protocol protocol, AppendRequest request)
    {
        // Committed entries match those of every later leader (Raft 5.4.3), so they need no check. They may already be compacted.
        if (request.Previous.Index < protocol.CommitIndex)
        {
            LogIndex lastRequestIndex = new(request.Previous.Index.Value + request.Entries.Length);
            if (lastRequestIndex <= protocol.CommitIndex)
            {
                Acknowledge(protocol, request, protocol.CommitIndex);
                return ReceiveStatus.Accepted;
            }
        }
        else if (!protocol.Log.Contains(request.Previous))
        {
            Reject(protocol, request);
            return ReceiveStatus.Accepted;
        }
        if (protocol.IsWriteBacklogFull && !request.Entries.IsEmpty)
            return ReceiveStatus.NoRoom;
        LogIndex lastIndex = AppendEntries(protocol, request);
        protocol.RecordMatchWithLeader(lastIndex);
        protocol.CommitTo(LogIndex.Min(request.Commit, lastIndex));
        Acknowledge(protocol, request, lastIndex);
        return ReceiveStatus.Accepted;
    }

    private static LogIndex AppendEntries(Protocol protocol, AppendRequest request)
    {
        ReadOnlySpan<Entry> entries = request.Entries.Span;
        int knownEntryCount = 0;
        while (knownEntryCount < entries.Length && IsCommittedOrInLog(protocol, entries[knownEntryCount].Position))
            knownEntryCount++;
        if (knownEntryCount < entries.Length && entries[knownEntryCount].Index <= protocol.Log.LastIndex)
            protocol.TruncateFrom(entries[knownEntryCount].Index);
        foreach (Entry entry in entries[knownEntryCount..])
            protocol.Append(entry);
        return new LogIndex(request.Previous.Index.Value + entries.Length);
    }

    private static bool IsCommittedOrInLog(Protocol protocol, LogPosition position) =>
        position.Index <= protocol.CommitIndex || protocol.Log.Contains(position);

    private static void Acknowledge(Protocol protocol, AppendRequest request, LogIndex matchIndex) =>
        protocol.SendAfterPersist(protocol.MessagePool.RentAppendResponse(protocol.HeaderTo(request.From), matchIndex));

    private static void Reject(Protocol protocol, AppendRequest request) =>
        protocol.Send(new AppendRejection
        {
            Header = protocol.HeaderTo(request.From),
            Previous = request.Previous.Index,
            Hint = protocol.Log.LastPossibleMatch(request.Previous),
        });
}
