namespace RaftKv;

/// <summary>How a write continues after a server has refused it.</summary>
internal enum Resend : byte
{
    /// <summary>The <see cref="Verdict"/> of the status decides.</summary>
    ByVerdict,

    /// <summary>It has not happened, and is sent at once in a new session.</summary>
    InNewSession,

    /// <summary>It has not happened, and is sent without a session.</summary>
    WithoutSession,
}

/// <summary>The slot of one remote write. The write keeps it for as long as one of its attempts may have happened.</summary>
internal struct WriteSlot
{
    private ClientSession? _session;
    private bool _wasEvicted;

    public readonly bool IsTaken => _session is not null;

    public WriteId Id { get; private set; }

    /// <summary>Takes a slot; false when the session has none left.</summary>
    public bool TryTake(ClientSession session)
    {
        if (session.Take() is not { } id)
            return false;
        (_session, Id) = (session, id);
        return true;
    }

    /// <summary>An attempt has failed with a status.</summary>
    /// <param name="status">Its text.</param>
    /// <param name="isInDoubt">Whether an earlier attempt may have happened.</param>
    public Resend Failed(string status, bool isInDoubt)
    {
        // Under the same number the session would only repeat that status.
        if (status == WriteStatuses.Unchanged)
            Release();
        if (status != WriteStatuses.NoSession)
            return Resend.ByVerdict;
        _session!.IsEvicted = true;
        if (isInDoubt)
            return Resend.ByVerdict;
        Release();

        // Where more clients write than the store keeps sessions, even a new session may be evicted before its first write.
        Resend next = _wasEvicted ? Resend.WithoutSession : Resend.InNewSession;
        _wasEvicted = true;
        return next;
    }

    public void Release()
    {
        _session?.Release(Id.Slot);
        _session = null;
    }
}
