using System.Diagnostics.CodeAnalysis;

namespace RaftKv.Coordination;

/// <summary>A lease that one holder is using, and how long it can be relied on. The pool's lock guards the mutable state.</summary>
[SuppressMessage("Design", "CA1001", Justification = "Sources without timers hold nothing, and tokens are looked at later.")]
internal sealed class HeldLease(IKeyValueStore store, long id, TimeSpan timeToLive, long sentAt, TimeProvider timeProvider)
{
    private readonly CancellationTokenSource _internalLostSource = new();
    private readonly CancellationTokenSource _holderLostSource = new();
    private readonly ExecutionContext? _holderContext = ExecutionContext.Capture();
    private long _renewalSentAt = sentAt;
    private HoldEndReason? _endReason;
    private Action<string, HoldEndReason>? _onEnded;
    private string? _holdName;

    public long Id => id;

    public TimeSpan TimeToLive => timeToLive;

    /// <summary>When the last successful grant or keep-alive was sent. The leader counts the time to live from a later moment.</summary>
    public long RenewalSentAt => Volatile.Read(ref _renewalSentAt);

    /// <summary>Whether a keep-alive is in flight.</summary>
    public bool IsRenewing { get; set; }

    /// <summary>Monitors the holder's key. Null while the holder is still waiting.</summary>
    public KeyLossMonitor? Monitor { get; set; }

    /// <summary>Canceled when the hold ends, for waits inside the library. Callbacks run inline.</summary>
    public CancellationToken InternalLostToken => _internalLostSource.Token;

    /// <summary>Canceled when the hold ends, for the holder. The token changes immediately, and callbacks run on the thread pool.</summary>
    public CancellationToken HolderLostToken => _holderLostSource.Token;

    /// <summary>
    /// Whether the lease cannot have expired yet. A tenth of the time to live is reserved for clock drift and for notifying the holder.
    /// </summary>
    public bool IsSurelyUnexpired => TimeSinceRenewal < timeToLive - timeToLive / 10;

    /// <summary>Whether a keep-alive is due. This leaves time for two more calls to fail before the lease is lost.</summary>
    public bool IsRenewalDue => !IsRenewing && TimeSinceRenewal >= timeToLive / 4;

    private TimeSpan TimeSinceRenewal => timeProvider.GetElapsedTime(RenewalSentAt);

    public void RecordRenewal(long renewalSentAt) => Volatile.Write(ref _renewalSentAt, Math.Max(renewalSentAt, _renewalSentAt));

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
        if (!StoreEnvironment.IsDecorated(store) || _holderContext is null || _holderContext == ExecutionContext.Capture())
            return false;
        ExecutionContext.Restore(_holderContext);
        return true;
    }

    /// <summary>Sets the only callback for the end of the hold. It runs once and inline, after both tokens are canceled.</summary>
    /// <param name="holdName">Passed to the callback, so that many holds can share one delegate.</param>
    /// <param name="onEnded">Receives the name and the first reason. It must not throw.</param>
    public void ObserveEnd(string holdName, Action<string, HoldEndReason> onEnded)
    {
        _holdName = holdName;
        Interlocked.Exchange(ref _onEnded, onEnded);
        if (_internalLostSource.IsCancellationRequested)
            ReportEnd();
    }

    /// <summary>Cancels only the holder's token, which runs no callback on this thread. <see cref="CancelLostTokens"/> must follow.</summary>
    public void NotifyHolder(HoldEndReason reason)
    {
        // After a process pause, a release or a deleted key can be noticed before the timer has found the real cause.
        Interlocked.CompareExchange(ref _endReason, IsSurelyUnexpired ? reason : HoldEndReason.NotRenewed, null);
        _ = _holderLostSource.CancelAsync();
    }

    /// <summary>Notifies the holder and the library that the hold has ended.</summary>
    public void CancelLostTokens(HoldEndReason reason)
    {
        NotifyHolder(reason);
        InlineCompletionRunner.RunAsLibraryThread(store, this, static lease =>
        {
            lease._internalLostSource.Cancel();
            lease.ReportEnd();
        });
    }

    private void ReportEnd() => Interlocked.Exchange(ref _onEnded, null)?.Invoke(_holdName!, _endReason!);
}
