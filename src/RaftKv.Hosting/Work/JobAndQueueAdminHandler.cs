using System.Text.Json;
using RaftKv.Coordination;
using RaftKv.Diagnostics;
using RaftKv.Hosting.Jobs;
using RaftKv.Hosting.Partitioning;
using RaftKv.Operations;

namespace RaftKv.Hosting.Work;

/// <summary>
/// Runs an operator's requests about jobs and queues. The console and the operator port run it on their member, and <c>raftkv</c> runs it on a client
/// of servers, so that all three report the same.
/// </summary>
internal sealed class JobAndQueueAdminHandler(IKeyValueStore store, TimeProvider clock, WorkPrefix prefix)
{
    public const string WorkStatusOperation = "work-status";
    public const string JobStatusOperation = "job-status";
    public const string PauseJobOperation = "job-pause";
    public const string ResumeJobOperation = "job-resume";
    public const string RunJobOperation = "job-run";
    public const string CancelJobOperation = "job-cancel";
    public const string SkipJobOperation = "job-skip";
    public const string RemoveJobOperation = "job-remove";
    public const string PartitionStatusOperation = "partitions-status";
    public const string PausePartitionsOperation = "partitions-pause";
    public const string ResumePartitionsOperation = "partitions-resume";
    public const string RestartPartitionOperation = "partitions-restart";
    public const string QueueStatusOperation = "queue-status";
    public const string ListQueueItemsOperation = "queue-items";
    public const string PauseQueueOperation = "queue-pause";
    public const string ResumeQueueOperation = "queue-resume";
    public const string RequeueDeadLettersOperation = "queue-requeue-all";
    public const string RetryRunningOperation = "queue-retry-running";
    public const string ListGroupItemsOperation = "queue-group";
    public const string PurgeGroupOperation = "queue-purge";
    public const string RetryItemOperation = "item-retry";
    public const string DeleteItemOperation = "item-delete";

    private const int ListedQueuesMax = 1000;
    private const int ConcurrentReadsMax = 16;
    private const int PreviewBytesMax = 1024;

    private static readonly TimeSpan QuorumTimeout = TimeSpan.FromSeconds(2);

    private readonly JobAdministrator _jobAdministrator = new(store, clock, prefix.Jobs);
    private readonly PartitionAdministrator _partitionAdministrator = new(store, prefix.Partitions);

    /// <summary>The operations that write.</summary>
    public static IReadOnlyList<string> WriteOperations { get; } =
    [
        PauseJobOperation, ResumeJobOperation, RunJobOperation, CancelJobOperation, SkipJobOperation, RemoveJobOperation, PauseQueueOperation,
        ResumeQueueOperation, RequeueDeadLettersOperation, RetryRunningOperation, RetryItemOperation, DeleteItemOperation, PurgeGroupOperation,
        PausePartitionsOperation, ResumePartitionsOperation, RestartPartitionOperation,
    ];

    /// <summary>Like <see cref="RunAsync"/>, but returns JSON.</summary>
    public async Task<string> RunAndSerializeAsync(OperatorRequest request, CancellationToken cancellationToken) =>
        JsonSerializer.Serialize(await RunAsync(request, cancellationToken).ConfigureAwait(false), WorkJson.Default.WorkResponse);

    /// <exception cref="RaftKvException">
    /// With <see cref="RaftKvError.InvalidTarget"/>, the job or item does not exist, or its state does not allow the operation.
    /// </exception>
    public async Task<WorkResponse> RunAsync(OperatorRequest request, CancellationToken cancellationToken) => request.Operation switch
    {
        WorkStatusOperation => new() { Findings = await FindStuckWorkAsync(cancellationToken).ConfigureAwait(false) },
        PartitionStatusOperation when request.Name is not null => new()
        {
            Partitions = new([await _partitionAdministrator.ReadAsync(RequireName(request), cancellationToken).ConfigureAwait(false)], false),
            IsStale = await LacksQuorumAsync(prefix.Partitions, cancellationToken).ConfigureAwait(false),
        },
        PartitionStatusOperation => new()
        {
            Partitions = await _partitionAdministrator.ListAsync(cancellationToken).ConfigureAwait(false),
            IsStale = await LacksQuorumAsync(prefix.Partitions, cancellationToken).ConfigureAwait(false),
        },
        JobStatusOperation => new()
        {
            Jobs = await _jobAdministrator.ListAsync(null, cancellationToken).ConfigureAwait(false),
            IsStale = await LacksQuorumAsync(prefix.Jobs, cancellationToken).ConfigureAwait(false),
        },
        QueueStatusOperation when request.Name is not null =>
            new() { Queues = new([await RequireKnownQueueAsync(RequireName(request), cancellationToken).ConfigureAwait(false)], false) },
        QueueStatusOperation => new() { Queues = await ListQueuesAsync(ListedQueuesMax, static _ => true, cancellationToken).ConfigureAwait(false) },
        ListQueueItemsOperation => new() { Items = await ListItemsOfKnownQueueAsync(request, cancellationToken).ConfigureAwait(false) },
        ListGroupItemsOperation => new() { Group = await ReadGroupAsync(request, cancellationToken).ConfigureAwait(false) },
        _ => new() { Change = await RunControlCommandAsync(request, cancellationToken).ConfigureAwait(false) },
    };

    /// <summary>Finds the stuck work of all jobs, partitions and registered queues. Reading a queue needs a quorum.</summary>
    public async Task<IReadOnlyList<Finding>> FindStuckWorkAsync(CancellationToken cancellationToken)
    {
        JobList jobs = await _jobAdministrator.ListAsync(null, cancellationToken).ConfigureAwait(false);
        QueueList queues = await ListQueuesAsync(ListedQueuesMax, static _ => true, cancellationToken).ConfigureAwait(false);
        PartitionSetList partitions = await _partitionAdministrator.ListAsync(cancellationToken).ConfigureAwait(false);
        // Without the option, a suggested command could change another application's job of the same name.
        string prefixAdvice = prefix == WorkPrefix.Default ? "" : $" With `--endpoints`, add `--work-prefix {prefix.Value}` to each command.";
        return [.. StuckJobAndQueueDetector.GetFindings(jobs).Concat(StuckJobAndQueueDetector.GetFindings(queues))
            .Concat(StuckJobAndQueueDetector.GetFindings(partitions))
            .Select(finding => finding with { NextStep = finding.NextStep + prefixAdvice })];
    }

    public async Task<QueueList> ListQueuesAsync(int limit, Func<string, bool> isVisible, CancellationToken cancellationToken)
    {
        RangeOptions firstPageOptions = new() { Serializable = true, KeysOnly = true, Limit = limit };
        RangeResult rangeResult = await store.RangeAsync(
            KeyRange.Prefix(prefix.Queues), firstPageOptions, cancellationToken).ConfigureAwait(false);
        IEnumerable<string> names = rangeResult.Items.Select(pair => pair.KeyText[prefix.Queues.Length..])
            .Where(static name => !KeyTextDecoder.HasEscapedBytes(name));
        List<QueueSummary?> queues = [];
        foreach (string[] batch in names.Where(name => name.Length > 0 && isVisible(name)).Chunk(ConcurrentReadsMax))
            queues.AddRange(await Task.WhenAll(batch.Select(name => ReadIfPermittedAsync(name, cancellationToken))).ConfigureAwait(false));
        return new QueueList([.. queues.OfType<QueueSummary>()], rangeResult.More);
    }

    public async Task<QueueItemListing> ListItemsAsync(OperatorRequest request, CancellationToken cancellationToken)
    {
        QueueItemState state = request.State switch
        {
            "running" => QueueItemState.Running,
            "delayed" => QueueItemState.Delayed,
            "dead" => QueueItemState.Dead,
            _ => throw InvalidTargetError("The state must be running, delayed or dead."),
        };
        return await ListPagesAsync(
            request, (after, limit) => store.Queues.ListItemsAsync(RequireName(request), state, after, limit, cancellationToken))
            .ConfigureAwait(false);
    }

    public async Task<QueueGroupListing> ReadGroupAsync(OperatorRequest request, CancellationToken cancellationToken)
    {
        (string name, string group) = (RequireName(request), request.Group ?? "");
        QueueGroupStatus status = await store.Queues.GetGroupStatusAsync(name, group, cancellationToken).ConfigureAwait(false);
        QueueItemListing page = await ListPagesAsync(
            request, (after, limit) => store.Queues.ListGroupItemsAsync(name, group, after, limit, cancellationToken)).ConfigureAwait(false);
        if (page.Items.Count == 0)
            await RequireKnownQueueAsync(name, cancellationToken).ConfigureAwait(false);
        string state = status.IsBlocked ? "blocked" : status.FirstItem is { } first ? NameOf(first.State) : "empty";
        return new QueueGroupListing(state, status.Depth, status.SkippedItems, status.FirstItem?.Id, page);
    }

    private static async Task<QueueItemListing> ListPagesAsync(OperatorRequest request, Func<string?, int, ValueTask<QueueItemPage>> readPage)
    {
        if (request.After is { } afterId
            && (!QueueItemIdCodec.IsValid(afterId) || (request.Group is not null && QueueItemIdCodec.GroupOf(afterId) != request.Group)))
            throw InvalidTargetError($"'{afterId}' is not the ID of an item. Use the value that the previous page returned.");
        // A page of large items ends early. Only their previews are kept, so the listing can go on.
        (List<ListedItem> items, string? next) = ([], request.After);
        do
        {
            QueueItemPage page = await readPage(next, request.Limit - items.Count).ConfigureAwait(false);
            items.AddRange(page.Items.Select(ToListedItem));
            next = page.Next;
        }
        while (next is not null && items.Count < request.Limit);
        return new QueueItemListing(items, next);
    }

    /// <summary>Runs one of the <see cref="WriteOperations"/>.</summary>
    public Task<WorkChange> RunControlCommandAsync(OperatorRequest request, CancellationToken cancellationToken) => request.Operation switch
    {
        PauseJobOperation => ToChangeResultAsync(_jobAdministrator.PauseAsync(RequireName(request), cancellationToken)),
        ResumeJobOperation => ToChangeResultAsync(_jobAdministrator.ResumeAsync(RequireName(request), cancellationToken)),
        RunJobOperation => ToChangeResultAsync(_jobAdministrator.RunNowAsync(RequireName(request), cancellationToken)),
        CancelJobOperation => ToChangeResultAsync(_jobAdministrator.CancelRunAsync(RequireName(request), request.FencingToken, cancellationToken)),
        SkipJobOperation => ToChangeResultAsync(_jobAdministrator.SkipRunAsync(RequireName(request), cancellationToken)),
        RemoveJobOperation => ToChangeResultAsync(_jobAdministrator.RemoveAsync(RequireName(request), cancellationToken)),
        PausePartitionsOperation => ToChangeResultAsync(_partitionAdministrator.PauseAsync(RequireName(request), cancellationToken)),
        ResumePartitionsOperation => ToChangeResultAsync(_partitionAdministrator.ResumeAsync(RequireName(request), cancellationToken)),
        RestartPartitionOperation => ToChangeResultAsync(_partitionAdministrator.RestartAsync(RequireName(request), request.Id, cancellationToken)),
        PauseQueueOperation or ResumeQueueOperation or RequeueDeadLettersOperation or RetryRunningOperation => ChangeQueueAsync(
            request.Operation, RequireName(request), cancellationToken),
        RetryItemOperation => RetryItemAsync(RequireName(request), request.Id ?? "", cancellationToken),
        DeleteItemOperation => DeleteItemAsync(RequireName(request), request.Id ?? "", cancellationToken),
        PurgeGroupOperation => PurgeGroupAsync(RequireName(request), request.Group ?? "", cancellationToken),
        _ => throw new RaftKvException($"The member runs an older release, which lacks the operation {request.Operation}.", WriteOutcome.NotApplied)
        {
            Error = RaftKvError.FormatNotSpoken,
        },
    };

    // Without a quorum no lease expires, so the keys of work that has stopped still say that it runs.
    private async Task<bool> LacksQuorumAsync(string permittedKey, CancellationToken cancellationToken)
    {
        using CancellationTokenSource timeout = new(QuorumTimeout, clock);
        using CancellationTokenSource linkedSource = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, timeout.Token);
        try
        {
            await store.GetAsync(permittedKey, null, linkedSource.Token).ConfigureAwait(false);
            return false;
        }
        catch (Exception failure) when (failure is RaftKvException or OperationCanceledException && !cancellationToken.IsCancellationRequested)
        {
            return true;
        }
    }

    // On a shared server, the list also has the queues of other users.
    private async Task<QueueSummary?> ReadIfPermittedAsync(string name, CancellationToken cancellationToken)
    {
        try
        {
            return await QueueSummary.ReadAsync(store, name, cancellationToken).ConfigureAwait(false);
        }
        catch (RaftKvException denial) when (denial.Error == RaftKvError.AccessDenied)
        {
            return null;
        }
    }

    private async Task<QueueItemListing> ListItemsOfKnownQueueAsync(OperatorRequest request, CancellationToken cancellationToken)
    {
        QueueItemListing listing = await ListItemsAsync(request, cancellationToken).ConfigureAwait(false);
        if (listing.Items.Count == 0)
            await RequireKnownQueueAsync(RequireName(request), cancellationToken).ConfigureAwait(false);
        return listing;
    }

    // Every name is a valid queue. Without this check, a misspelled name would be paused or look empty, while the real queue keeps running.
    public async Task<QueueSummary> RequireKnownQueueAsync(string name, CancellationToken cancellationToken)
    {
        QueueSummary queue = await QueueSummary.ReadAsync(store, name, cancellationToken).ConfigureAwait(false);
        if (queue is { Depth: 0, DeadLetters: 0, Consumers: 0, IsPaused: false }
            && await store.GetAsync(prefix.Queues + name, null, cancellationToken).ConfigureAwait(false) is null)
            throw InvalidTargetError($"There is no such queue: '{name}' is not registered, and has neither items nor consumers. Check its name.");
        return queue;
    }

    private async Task<WorkChange> ChangeQueueAsync(string operation, string name, CancellationToken cancellationToken)
    {
        await RequireKnownQueueAsync(name, cancellationToken).ConfigureAwait(false);
        switch (operation)
        {
            case PauseQueueOperation:
                await store.Queues.PauseAsync(name, cancellationToken).ConfigureAwait(false);
                return new WorkChange($"The queue '{name}' is paused. Running handlers continue.");
            case ResumeQueueOperation:
                await store.Queues.ResumeAsync(name, cancellationToken).ConfigureAwait(false);
                return new WorkChange($"The queue '{name}' is resumed.");
            case RetryRunningOperation:
                long count = await store.Queues.RetryRunningAsync(name, cancellationToken).ConfigureAwait(false);
                return new WorkChange($"Canceled {FindingFormatter.FormatCount(count, "running attempt")}. The items are ready again.");
            default:
                return await RequeueAllAsync(name, cancellationToken).ConfigureAwait(false);
        }
    }

    private async Task<WorkChange> RequeueAllAsync(string name, CancellationToken cancellationToken)
    {
        long count = await CountChangesAsync(store.Queues.RequeueDeadLettersAsync(name, cancellationToken), "Not all dead letters were requeued.")
            .ConfigureAwait(false);
        return new WorkChange($"Requeued {FindingFormatter.FormatCount(count, "dead letter")}.");
    }

    private async Task<WorkChange> PurgeGroupAsync(string name, string group, CancellationToken cancellationToken)
    {
        await RequireKnownQueueAsync(name, cancellationToken).ConfigureAwait(false);
        long count = await CountChangesAsync(store.Queues.PurgeGroupAsync(name, group, cancellationToken), "Not all items were deleted.")
            .ConfigureAwait(false);
        return count > 0
            ? new WorkChange($"Deleted {FindingFormatter.FormatCount(count, "item")}.")
            : throw InvalidTargetError($"The queue '{name}' has no item in the group '{group}'. Check the group's name.");
    }

    private static async Task<long> CountChangesAsync(ValueTask<long> changes, string textAfterFailure)
    {
        try
        {
            return await changes.ConfigureAwait(false);
        }
        catch (RaftKvException failure)
        {
            // The failure's outcome is that of one write among many.
            string message = $"{textAfterFailure} Repeat the request for the rest. {failure.Message}";
            throw new RaftKvException(message, WriteOutcome.Unknown, null, failure) { Error = failure.Error };
        }
    }

    private async Task<WorkChange> RetryItemAsync(string name, string id, CancellationToken cancellationToken) =>
        await store.Queues.RetryNowAsync(name, id, cancellationToken).ConfigureAwait(false)
            ? new WorkChange("The item is ready for its next attempt.")
            : throw InvalidTargetError(
                $"The queue '{name}' has no running, delayed or dead item '{id}'. List the items or the blocked groups for their IDs.");

    private async Task<WorkChange> DeleteItemAsync(string name, string id, CancellationToken cancellationToken) =>
        await store.Queues.CancelAsync(name, id, cancellationToken).ConfigureAwait(false)
            ? new WorkChange("The item was deleted.")
            : throw InvalidTargetError($"The queue '{name}' has no item '{id}'. List the items again.");

    private static async Task<WorkChange> ToChangeResultAsync(Task<string> textTask) => new(await textTask.ConfigureAwait(false));

    private static async Task<WorkChange> ToChangeResultAsync(Task<JobOperationResult> resultTask)
    {
        JobOperationResult result = await resultTask.ConfigureAwait(false);
        return result.Outcome == JobOperationOutcome.Done ? new WorkChange(result.Message) : throw InvalidTargetError(result.Message);
    }

    private static ListedItem ToListedItem(QueueItemInfo item) => new(
        item.Id, item.Value[..Utf8Truncation.TruncatedLength(item.Value.Span, PreviewBytesMax)].ToArray(), item.Value.Length, item.Attempts,
        item.Reason, item.Replica, item.Since, item.DueTime, item.IsOverdue, NameOf(item.State));

    private static string NameOf(QueueItemState state) => state.ToString().ToLowerInvariant();

    private static string RequireName(OperatorRequest request) =>
        string.IsNullOrEmpty(request.Name) ? throw InvalidTargetError("The name is empty.") : request.Name;

    private static RaftKvException InvalidTargetError(string reason) => new(reason, WriteOutcome.NotApplied) { Error = RaftKvError.InvalidTarget };
}
