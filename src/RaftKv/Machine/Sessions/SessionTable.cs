using RaftKv.Commands;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Machine;

/// <summary>
/// The sessions that the machine remembers, the same on every member: in memory, and with each batch in the store, so that they come back after a
/// restart and travel with state and backups.
/// </summary>
/// <remarks>
/// The session that has not written for longest is forgotten when there are more than <see cref="SessionsMax"/>, or when all together take more
/// than <see cref="BytesMax"/>.
/// </remarks>
internal sealed class SessionTable(int sessionsMax = SessionTable.SessionsMax)
{
    /// <summary>Most sessions. Part of the format: every member must have the same.</summary>
    public const int SessionsMax = 1000;

    /// <summary>What all sessions may take in memory, and about so much in the store. Part of the format.</summary>
    public const long BytesMax = 32 * 1024 * 1024;

    /// <summary>What the answers of one session may take; of what comes beyond it is kept that it has happened. Part of the format.</summary>
    public const long AnswerBytesMax = 2 * 1024 * 1024;

    private const int PageBlobs = 1024;

    private readonly Dictionary<long, Session> _sessions = [];
    private readonly List<Session> _changed = [];
    private readonly WireWriter _writer = new();
    private long _bytes;

    /// <summary>Reads them from the store.</summary>
    public static SessionTable Load(MvccWriteTransaction transaction, int sessionsMax = SessionsMax)
    {
        SessionTable table = new(sessionsMax);
        ReadOnlyMemory<byte> after = default;
        while (true)
        {
            IReadOnlyList<NamedBlob> page = transaction.ListBlobs(BlobNames.Sessions.Span, after.Span, PageBlobs);
            foreach (NamedBlob blob in page)
            {
                (long id, int group) = BlobNames.SessionOf(blob.Name.Span);
                if (!table._sessions.TryGetValue(id, out Session? session))
                    table._sessions.Add(id, session = new Session(id));
                session.Load(group, blob.Value);
            }
            if (page.Count < PageBlobs)
                break;
            after = page[^1].Name;
        }
        table._bytes = table._sessions.Values.Sum(session => session.Bytes);
        return table;
    }

    public Session? Find(long id) => _sessions.GetValueOrDefault(id);

    /// <summary>Begins a session, in the place of the one that has not written for longest if there is no room.</summary>
    public Session Begin(long id, MvccWriteTransaction transaction)
    {
        if (_sessions.Count == sessionsMax)
            ForgetOldest(transaction);
        Session begun = new(id);
        _sessions.Add(id, begun);
        return begun;
    }

    /// <summary>Notes the last write of a place in a session, with the log entry that it was.</summary>
    public void Set(Session session, int slot, in SessionSlot last, long entry, MvccWriteTransaction transaction)
    {
        long before = session.Bytes;
        bool hasRoom = session.AnswerBytes - session[slot].AnswerBytes + last.AnswerBytes <= AnswerBytesMax;
        if (session.Set(slot, hasRoom ? last : last.WithoutAnswer(), entry))
            _changed.Add(session);
        _bytes += session.Bytes - before;
        // One alone is never too large, so it is another one that goes.
        while (_bytes > BytesMax)
            ForgetOldest(transaction);
    }

    /// <summary>Puts into the store what the batch has changed.</summary>
    public void Store(MvccWriteTransaction transaction)
    {
        foreach (Session session in _changed)
            session.Store(transaction, _writer);
        _changed.Clear();
    }

    private void ForgetOldest(MvccWriteTransaction transaction)
    {
        Session session = _sessions.Values.MinBy(session => session.LastUsed)!;
        _sessions.Remove(session.Id);
        _bytes -= session.Bytes;
        _changed.Remove(session);
        for (int group = 0; group < session.Groups; group++)
            transaction.DeleteBlob(BlobNames.Session(session.Id, group));
    }
}
