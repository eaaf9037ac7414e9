namespace RaftKv;

/// <summary>How to resend a write after a server has rejected it.</summary>
internal enum ResendMode : byte
{
    /// <summary>The <see cref="RetryDecision"/> of the status decides.</summary>
    ByRetryDecision,

    /// <summary>The write was not applied. Resend it immediately in a new session.</summary>
    InNewSession,

    /// <summary>The write was not applied. Resend it without a session.</summary>
    WithoutSession,
}

/// <summary>The session slot of one remote write. The write keeps its slot for as long as any of its attempts may have been applied.</summary>
internal struct WriteSessionSlot
{
    private ClientWriteSession? _session;
    private bool _wasSessionEvicted;

    public readonly bool IsAcquired => _session is not null;

    public WriteId Id { get; private set; }

    /// <summary>Takes a slot. Returns false if the session has no free slot.</summary>
    public bool TryAcquire(ClientWriteSession session)
    {
        if (session.TryAcquireSlot() is not { } id)
            return false;
        (_session, Id) = (session, id);
        return true;
    }

    /// <summary>Decides how to resend the write after an attempt has failed.</summary>
    /// <param name="statusText">The status message of the failure.</param>
    /// <param name="isOutcomeUnknown">Whether an earlier attempt may have been applied.</param>
    public ResendMode DecideResendMode(string statusText, bool isOutcomeUnknown)
    {
        // The retry needs a new sequence number. With the same one, the session would return the same status again.
        if (statusText == WriteStatusMessages.ResponseLostStoreUnchanged)
            Release();
        if (statusText != WriteStatusMessages.UnknownSession)
            return ResendMode.ByRetryDecision;
        _session!.IsEvicted = true;
        if (isOutcomeUnknown)
            return ResendMode.ByRetryDecision;
        Release();

        // Give up on sessions after a second eviction. If there are more clients than the store keeps sessions for, even a new session may be evicted
        // before its first write.
        ResendMode resendMode = _wasSessionEvicted ? ResendMode.WithoutSession : ResendMode.InNewSession;
        _wasSessionEvicted = true;
        return resendMode;
    }

    public void Release()
    {
        _session?.ReleaseSlot(Id.Slot);
        _session = null;
    }
}
