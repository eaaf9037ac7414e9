using System.Diagnostics.CodeAnalysis;

namespace RaftKv.Coordination;

/// <summary>A lease that one holder is using, and how long it can be relied on. The pool's lock guards the mutable state.</summary>
/// <remarks>
/// Several holds can have one lease. Each then gets a share, which ends with the lease or alone. The pool renews only the lease itself.
/// </remarks>
[SuppressMessage("Design", "CA1001", Justification = "A source without a timer holds nothing, and its token is looked at later.")]
internal sealed class HeldLease(IKeyValueStore store, long id, TimeSpan timeToLive, long sentAt, TimeProvider timeProvider)
{
    // Bounds the keep-alives that hang although later ones succeed.
    private const int RenewalsInFlightMax = 32;

    private readonly CancellationTokenSource _internalLostSource = new();
    private readonly ExecutionContext? _holderContext = ExecutionContext.Capture();
    private long _renewalSentAt = sentAt;
    private HoldEndReason? _endReason;

    // When each keep-alive in flight became due.
    private List<long>? _renewalsInFlight;

    // Also the lock for itself.
    private HashSet<HeldLease>? _shares;
    private HeldLease? _sharedLease;

    public long Id => id;

    /// <summary>Whether other holds have the same lease, which must then outlast this hold.</summary>
    public bool IsShare => _sharedLease is not null;

    public TimeSpan TimeToLive => timeToLive;

    /// <summary>Whether the lease's keys are participants of a barrier.</summary>
    public bool IsOfBarrier { get; set; }

    /// <summary>When the last successful grant or keep-alive was sent. The leader counts the time to live from a later moment.</summary>
    public long RenewalSentAt => Volatile.Read(ref (_sharedLease ?? this)._renewalSentAt);

    /// <summary>The hold that ends with this lease. Null if the lease has no key yet, or is shared by several keys.</summary>
    public WaitQueueEntry? Hold { get => Volatile.Read(ref field); set => Interlocked.Exchange(ref field, value); }

    /// <summary>Why this use of the lease has ended, or null while it lasts.</summary>
    public HoldEndReason? EndReason => Volatile.Read(ref _endReason);

    /// <summary>Canceled by <see cref="End"/>, for waits inside the library. Callbacks run inline.</summary>
    public CancellationToken InternalLostToken => _internalLostSource.Token;

    /// <summary>
    /// Whether the lease cannot have expired yet. A tenth of the time to live is reserved for clock drift and for notifying the holder.
    /// </summary>
    public bool IsSurelyUnexpired => TimeSinceRenewal < timeToLive - timeToLive / 10;

    /// <summary>Whether a keep-alive is due. One is sent in each quarter of the time to live, and a failed one is repeated at once.</summary>
    /// <remarks>
    /// If it waited for the previous response, two round trips would have to fit into the time to live. A keep-alive that was sent before the last
    /// successful one cannot extend the lease, so it does not postpone the next.
    /// </remarks>
    public bool IsRenewalDue => _renewalsInFlight is { Count: > 0 } renewals
        ? renewals.Count < RenewalsInFlightMax && TimeSinceRenewal >= timeToLive / 4 * (renewals.Count(dueAt => dueAt > _renewalSentAt) + 1)
        : TimeSinceRenewal >= timeToLive / 4;

    private TimeSpan TimeSinceRenewal => timeProvider.GetElapsedTime(RenewalSentAt);

    public LeaseUse DescribeUse() => Hold is { Rule: { } rule } hold
        ? new LeaseUse(id, rule.Kind, rule.HolderLimit ?? 0, hold.CreateRevision)
        : new LeaseUse(id, IsOfBarrier ? LeaseUse.BarrierKind : null);

    public void BeginRenewal(long dueAt) => (_renewalsInFlight ??= []).Add(dueAt);

    public void EndRenewal(long dueAt) => _renewalsInFlight!.Remove(dueAt);

    public void RecordRenewal(long renewalSentAt) => Volatile.Write(ref _renewalSentAt, Math.Max(renewalSentAt, _renewalSentAt));

    /// <summary>Returns a share for one more hold. Its key must have a create revision of its own, by which renewals check it.</summary>
    public HeldLease CreateShare()
    {
        HeldLease share = new(store, id, timeToLive, sentAt: 0, timeProvider) { _sharedLease = this };
        HashSet<HeldLease> shares = LazyInitializer.EnsureInitialized(ref _shares, static () => []);
        lock (shares)
            shares.Add(share);
        if (EndReason is { } reason)
            share.End(reason);
        return share;
    }

    /// <summary>If this is a share, tells the shared lease to expect its key no longer.</summary>
    public void LeaveSharedLease()
    {
        if (_sharedLease?._shares is not { } shares)
            return;
        lock (shares)
            shares.Remove(this);
    }

    /// <summary>The holds whose keys a renewal checks, oldest first.</summary>
    public WaitQueueEntry[] ListHolds() => Hold is { } hold
        ? [hold]
        : LostKeySearch.SelectChecked(
            ListShares().Select(static share => share.Hold).OfType<WaitQueueEntry>().OrderBy(static entry => entry.CreateRevision));

    /// <summary>Starts work for the lease in its holder's execution context, by which a decorator may route requests.</summary>
    public void RunInHolderContext(Action work)
    {
        if (_holderContext is null)
            work();
        else
            ExecutionContext.Run(_holderContext, static work => ((Action)work!)(), work);
    }

    /// <summary>Behind a decorator, continues the calling <c>async</c> method in the holder's context. Returns whether that is a change.</summary>
    public bool TrySwitchToHolderContext()
    {
        if (!StoreContext.Of(store).IsDecorated || _holderContext is null || _holderContext == ExecutionContext.Capture())
            return false;
        ExecutionContext.Restore(_holderContext);
        return true;
    }

    /// <summary>Notifies only the holder, which runs no callback on this thread. <see cref="End"/> must follow.</summary>
    public void NotifyHolder(HoldEndReason reason)
    {
        // After a process pause, a release or a deleted key can be noticed before the timer has found the real cause.
        Interlocked.CompareExchange(ref _endReason, IsSurelyUnexpired ? reason : HoldEndReason.NotRenewed, null);
        Hold?.CancelHolderToken();
        foreach (HeldLease share in ListShares())
            share.NotifyHolder(reason);
    }

    /// <summary>Notifies the holder and the library that they can no longer rely on the lease.</summary>
    public void End(HoldEndReason reason)
    {
        NotifyHolder(reason);
        InlineCompletionRunner.RunAsLibraryThread(store, this, static lease =>
        {
            lease._internalLostSource.Cancel();
            lease.Hold?.OnEnded();
        });
        foreach (HeldLease share in ListShares())
            share.End(reason);
    }

    private HeldLease[] ListShares()
    {
        if (Volatile.Read(ref _shares) is not { } shares)
            return [];
        lock (shares)
            return [.. shares];
    }
}
