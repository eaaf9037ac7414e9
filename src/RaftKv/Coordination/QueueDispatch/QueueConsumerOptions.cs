namespace RaftKv.Coordination;

/// <summary>How a dispatcher claims items. The defaults are those of <see cref="Queues.TakeAsync"/>.</summary>
/// <param name="ReplicaName">The name in claims. By default, it identifies the member or the process.</param>
/// <param name="AttemptTimeout">How long an attempt may run.</param>
/// <param name="DelayAfterCrash">The delay after the attempt with a given number has not finished. Without one, no crash is suspected.</param>
/// <param name="Observer">Receives what happens without a delivery.</param>
/// <param name="ReadsTraceContext">Whether an item continues the trace of its producer.</param>
/// <param name="AttemptsMax">The attempts of an item, for the decision whether it runs alone after a crash.</param>
/// <param name="KeptItemsMax">How many ready items the process keeps in memory.</param>
internal sealed record QueueConsumerOptions(
    string? ReplicaName = null, TimeSpan? AttemptTimeout = null, Func<int, TimeSpan>? DelayAfterCrash = null, IQueueDispatchObserver? Observer = null,
    bool ReadsTraceContext = false, int? AttemptsMax = null, int KeptItemsMax = 65_536)
{
    /// <summary>How long an attempt without a timeout may run before it is reported.</summary>
    public static readonly TimeSpan AttemptOverdueThreshold = TimeSpan.FromMinutes(15);

    /// <summary>Whether an item that has not finished so many attempts runs alone, so that another crash does not affect other items.</summary>
    /// <remarks>Most crashes have another cause. So after its first attempt an item runs with the others, if it can afford a second crash.</remarks>
    public bool RunsAloneAfterCrash(int attemptCount) => DelayAfterCrash is not null && (attemptCount > 1 || attemptCount + 1 >= AttemptsMax);
}
