using RaftKv.Coordination;

namespace RaftKv.Hosting.Work;

/// <summary>A queue's figures, as the console and <c>raftkv queues</c> show them.</summary>
internal record QueueSummary(string Name, long Depth, long Ready, double? OldestSeconds, long DeadLetters)
{
    /// <summary>For how long items may be ready, without a new attempt, before that is reported.</summary>
    public static readonly TimeSpan StallThreshold = TimeSpan.FromMinutes(2);

    // Consumers are briefly absent during a restart.
    private const double NoConsumerGraceSeconds = 60;

    public long Running { get; init; }

    /// <summary>How many of the running items have exceeded their time.</summary>
    public long Hung { get; init; }

    /// <summary>How many items have failed repeatedly, and are still retried.</summary>
    public long Failing { get; init; }

    /// <summary>How many processes wait for items or handle them.</summary>
    public int Consumers { get; init; }

    public bool IsPaused { get; init; }

    /// <inheritdoc cref="QueueStatus.WaitingInGroups"/>
    public long WaitingInGroups { get; init; }

    /// <inheritdoc cref="QueueStatus.BlockedGroupCount"/>
    public long BlockedGroupCount { get; init; }

    /// <inheritdoc cref="QueueStatus.BlockedGroups"/>
    public IReadOnlyList<BlockedGroupSummary> BlockedGroups { get => field ?? []; init; }

    /// <summary>Whether items have long been ready, and the queue's consumers start none of them.</summary>
    public bool IsStalled { get; init; }

    public long Delayed => Math.Max(0, Depth - Ready - Running - WaitingInGroups);

    public bool IsUnconsumed => this is { Ready: > 0, Consumers: 0, Running: 0, OldestSeconds: null or >= NoConsumerGraceSeconds };

    public static async Task<QueueSummary> ReadAsync(IKeyValueStore store, string name, CancellationToken cancellationToken)
    {
        QueueStatus status = await store.Queues.GetStatusAsync(name, cancellationToken).ConfigureAwait(false);
        QueueConsumerActivity activity = await store.Queues.GetActivityAsync(name, cancellationToken).ConfigureAwait(false);
        long[] backlogs = await store.Queues.CountBacklogsAsync(name, status.BlockedGroups.Select(static group => group.ItemId), cancellationToken)
            .ConfigureAwait(false);
        return new QueueSummary(name, status.Depth, status.Ready, status.OldestAge?.TotalSeconds, status.DeadLetters)
        {
            Running = activity.RunningCount,
            Hung = activity.OverdueCount,
            Failing = activity.FailingCount,
            Consumers = activity.ConsumerCount,
            IsPaused = status.IsPaused,
            WaitingInGroups = status.WaitingInGroups,
            BlockedGroupCount = status.BlockedGroupCount,
            BlockedGroups = [.. status.BlockedGroups.Zip(backlogs, static (group, backlog) =>
                new BlockedGroupSummary(group.Group, group.ItemId, group.IsDeadLetter, group.Attempts, group.Reason, backlog))],
            IsStalled = status is { Ready: > 0, IsPaused: false } && status.OldestAge > StallThreshold && (activity.RunningCount > 0
                ? activity.YoungestAttemptAge > StallThreshold
                : activity.ConsumerCount > 0 && await StaysUntouchedAsync(store, name, status.Revision, cancellationToken).ConfigureAwait(false)),
        };
    }

    // A consumer that works through a backlog holds no item for a moment between two items.
    private static async Task<bool> StaysUntouchedAsync(IKeyValueStore store, string name, long revision, CancellationToken cancellationToken)
    {
        WaitDeadline deadline = new(StoreContext.Of(store).Clock, TimeSpan.FromSeconds(1));
        bool isTouched = false;
        await deadline.WaitAsync(
            async token =>
            {
                await KeyChangeWaiter.WaitForChangeAsync(store, new QueueKeyLayout(name).Claims.AllKeys, revision, onlyDeletes: false, token)
                    .ConfigureAwait(false);
                isTouched = true;
            },
            cancellationToken).ConfigureAwait(false);
        return !isTouched;
    }
}

/// <summary>A <see cref="BlockedGroup"/>, and how many items wait behind its first. Release 0.11 does not report that number.</summary>
internal sealed record BlockedGroupSummary(string Group, string ItemId, bool IsDeadLetter, int Attempts, string? Reason, long? Backlog);
