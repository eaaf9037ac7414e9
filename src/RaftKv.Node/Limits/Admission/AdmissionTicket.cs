namespace RaftKv.Node.Limits;

/// <summary>An admitted call's part of the window, and its deadline. Thread-safe.</summary>
/// <remarks>
/// The part is free when every owner has called <see cref="Dispose"/> once. The node is an owner too, because a write whose caller has given up
/// still loads the cluster. The object is then reused.
/// </remarks>
internal sealed class AdmissionTicket(AdmissionQueue queue) : IDisposable
{
    private static readonly AsyncLocal<AdmissionTicket?> _current = new();

    private int _ownerCount;

    /// <summary>The timestamp at which the call began, before it waited.</summary>
    public long StartedAt { get; private set; }

    public TimeSpan RemainingTime => queue.RemainingTimeOf(StartedAt);

    public AdmissionSample Sample { get; private set; }

    /// <summary>Whether the cluster has responded. A call that fails locally says nothing about the cluster's speed.</summary>
    public bool HasResponse { get; set; }

    /// <summary>Whether an execution context may still refer to this object, so that it must not be reused.</summary>
    public bool IsShared { get; private set; }

    /// <summary>The ticket has its part of the window while this is the queue's epoch. The queue's lock guards it.</summary>
    public int? WindowEpoch { get; set; }

    public AdmissionQueue Queue => queue;

    /// <summary>Becomes an owner of the ticket that the current call has from a queue. Returns null if it has none.</summary>
    public static AdmissionTicket? TryJoinCurrent(AdmissionQueue queue) =>
        _current.Value is { } ticket && ticket.Queue == queue && ticket.TryAddOwner() ? ticket : null;

    public void Reset(long startedAt, int windowEpoch, in AdmissionSample sample)
    {
        StartedAt = startedAt;
        Sample = sample;
        HasResponse = false;
        WindowEpoch = windowEpoch;
        _ownerCount = 1;
    }

    /// <summary>Makes the writes of the calling <c>async</c> method use this ticket.</summary>
    /// <remarks>That method must call <see cref="AmbientContext.ResumeFlow"/> before its first <c>await</c>.</remarks>
    public void ShareWithLaterSteps()
    {
        IsShared = true;
        _current.Value = this;
    }

    /// <summary>Returns false if the call has already ended.</summary>
    public bool TryAddOwner()
    {
        for (int count = Volatile.Read(ref _ownerCount); count > 0; count = Volatile.Read(ref _ownerCount))
        {
            if (Interlocked.CompareExchange(ref _ownerCount, count + 1, count) == count)
                return true;
        }
        return false;
    }

    /// <summary>Frees the part of the window before the call ends.</summary>
    public void LeaveWindow() => queue.Leave(this, hasEnded: false);

    public void Dispose()
    {
        if (Interlocked.Decrement(ref _ownerCount) == 0)
            queue.Leave(this, hasEnded: true);
    }
}
