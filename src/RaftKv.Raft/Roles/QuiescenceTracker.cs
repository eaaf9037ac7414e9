namespace RaftKv.Raft.Roles;

/// <summary>Tracks how long this member has been idle, and whether it is quiesced.</summary>
internal sealed class QuiescenceTracker(Protocol protocol)
{
    private int _idleTicks;

    /// <summary>Whether this member is quiesced, so that it sends no heartbeats and starts no elections.</summary>
    public bool IsQuiesced { get; private set; }

    /// <summary>Whether the member has been idle for <see cref="RaftOptions.QuiesceTicks"/>.</summary>
    public bool IsQuiesceDue => protocol.Options.QuiesceTicks > 0 && _idleTicks >= protocol.Options.QuiesceTicks;

    public void Tick() => _idleTicks++;

    public void Quiesce() => SetQuiesced(isQuiesced: true);

    /// <summary>Records activity: resets the idle time, and wakes the member if it is quiesced.</summary>
    public void RecordActivity()
    {
        _idleTicks = 0;
        if (!IsQuiesced)
            return;
        SetQuiesced(isQuiesced: false);
        protocol.Role.OnWakeFromQuiescence();
    }

    private void SetQuiesced(bool isQuiesced)
    {
        if (IsQuiesced == isQuiesced)
            return;
        IsQuiesced = isQuiesced;
        protocol.Outbox.Add(new QuiesceChanged { Term = protocol.Term, IsQuiesced = isQuiesced });
    }
}
