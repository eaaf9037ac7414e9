using RaftKv.Commands;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Machine;

/// <summary>
/// The sessions, which are identical on every member. They are cached in memory and written to the store with each batch, so they survive restarts
/// and are part of snapshots and backups.
/// </summary>
/// <remarks>
/// The least recently used session is evicted when there are more than <see cref="SessionsMax"/>, or when their total size exceeds
/// <see cref="TotalBytesMax"/>.
/// </remarks>
internal sealed class SessionTable(int sessionsMax = SessionTable.SessionsMax)
{
    /// <summary>The maximum number of sessions. It is part of the format, so it must be equal on all members.</summary>
    public const int SessionsMax = 1000;

    /// <summary>The memory limit for all sessions, and roughly their limit in the store. It is part of the format.</summary>
    public const long TotalBytesMax = 32 * 1024 * 1024;

    /// <summary>The limit for one session's responses. Beyond it, a slot keeps only that its write was applied. It is part of the format.</summary>
    public const long ResponseBytesPerSessionMax = 2 * 1024 * 1024;

    private const int BlobsPerPage = 1024;

    private readonly Dictionary<long, DeduplicationSession> _sessions = [];
    private readonly List<DeduplicationSession> _changedSessions = [];
    private readonly FieldWriter _writer = new();
    private long _totalBytes;

    /// <summary>Loads the sessions from the store.</summary>
    public static SessionTable Load(MvccWriteTransaction transaction, int sessionsMax = SessionsMax)
    {
        SessionTable table = new(sessionsMax);
        ReadOnlyMemory<byte> afterName = default;
        while (true)
        {
            IReadOnlyList<NamedBlob> page = transaction.ListBlobs(BlobNames.SessionPrefix.Span, afterName.Span, BlobsPerPage);
            foreach (NamedBlob blob in page)
            {
                (long id, int blockIndex) = BlobNames.ParseSession(blob.Name.Span);
                if (!table._sessions.TryGetValue(id, out DeduplicationSession? session))
                    table._sessions.Add(id, session = new DeduplicationSession(id));
                session.LoadBlock(blockIndex, blob.Value);
            }
            if (page.Count < BlobsPerPage)
                break;
            afterName = page[^1].Name;
        }
        table._totalBytes = table._sessions.Values.Sum(session => session.SizeBytes);
        return table;
    }

    public DeduplicationSession? Find(long id) => _sessions.GetValueOrDefault(id);

    /// <summary>Creates a session. If the table is full, it evicts the least recently used one.</summary>
    public DeduplicationSession Create(long id, MvccWriteTransaction transaction)
    {
        if (_sessions.Count == sessionsMax)
            EvictLeastRecentlyUsed(transaction);
        DeduplicationSession session = new(id);
        _sessions.Add(id, session);
        return session;
    }

    /// <summary>Records the last write of a session's slot, and its log entry.</summary>
    public void SetSlot(DeduplicationSession session, int slotIndex, in SessionSlot lastWrite, long logIndex, MvccWriteTransaction transaction)
    {
        long bytesBefore = session.SizeBytes;
        bool hasRoomForResponse =
            session.CachedResponseBytes - session[slotIndex].CachedResponseBytes + lastWrite.CachedResponseBytes <= ResponseBytesPerSessionMax;
        if (session.SetSlot(slotIndex, hasRoomForResponse ? lastWrite : lastWrite.WithoutResponse(), logIndex))
            _changedSessions.Add(session);
        _totalBytes += session.SizeBytes - bytesBefore;
        // A single session never exceeds the limit, so the current one is not evicted.
        while (_totalBytes > TotalBytesMax)
            EvictLeastRecentlyUsed(transaction);
    }

    /// <summary>Drops the kept responses that contain keys or values. A retry then learns only whether its write changed a key.</summary>
    public void DropKeyValueResponses()
    {
        foreach (DeduplicationSession session in _sessions.Values.OrderBy(static session => session.Id))
        {
            long bytesBefore = session.SizeBytes;
            if (session.DropKeyValueResponses())
                _changedSessions.Add(session);
            _totalBytes += session.SizeBytes - bytesBefore;
        }
    }

    /// <summary>Writes the sessions that the batch has changed to the store, in a machine format.</summary>
    public void Save(MvccWriteTransaction transaction, int format)
    {
        foreach (DeduplicationSession session in _changedSessions)
            session.Save(transaction, _writer, format);
        _changedSessions.Clear();
    }

    private void EvictLeastRecentlyUsed(MvccWriteTransaction transaction)
    {
        DeduplicationSession session = _sessions.Values.MinBy(session => session.LastUsedLogIndex)!;
        _sessions.Remove(session.Id);
        _totalBytes -= session.SizeBytes;
        _changedSessions.Remove(session);
        for (int blockIndex = 0; blockIndex < session.BlockCount; blockIndex++)
            transaction.DeleteBlob(BlobNames.ForSessionBlock(session.Id, blockIndex));
    }
}
