using System.Text.Json.Serialization;
using RaftKv.Diagnostics;
using RaftKv.Hosting.Jobs;
using RaftKv.Hosting.Partitioning;

namespace RaftKv.Hosting.Work;

/// <summary>The response to an operator's request about jobs, partitions or queues. The operation decides which property is set.</summary>
internal sealed record WorkResponse
{
    public IReadOnlyList<Finding>? Findings { get; init; }

    public JobList? Jobs { get; init; }

    public PartitionSetList? Partitions { get; init; }

    /// <summary>Whether <see cref="Jobs"/> or <see cref="Partitions"/> come from a member that reaches no quorum.</summary>
    public bool IsStale { get; init; }

    public QueueList? Queues { get; init; }

    public QueueItemListing? Items { get; init; }

    public QueueGroupListing? Group { get; init; }

    public WorkChange? Change { get; init; }
}

/// <summary>The registered queues, by name.</summary>
internal sealed record QueueList(IReadOnlyList<QueueSummary> Queues, bool HasMore);

/// <summary>A page of a queue's items. <c>Next</c> continues the listing, and is null on the last page.</summary>
internal sealed record QueueItemListing(IReadOnlyList<ListedItem> Items, string? Next);

/// <summary>A group's figures, and a page of its items. <c>State</c> is <c>blocked</c>, <c>empty</c>, or that of the first item.</summary>
internal sealed record QueueGroupListing(string State, long Depth, long SkippedItems, string? FirstItemId, QueueItemListing Page);

/// <summary>An item with the beginning of its value. <c>ValueBytes</c> is the size of the whole value.</summary>
internal sealed record ListedItem(
    string Id, ReadOnlyMemory<byte> Value, int ValueBytes, int Attempts, string? Reason, string? Replica, DateTimeOffset? Since,
    DateTimeOffset? DueTime, bool IsHung, string? State);

/// <summary>A change that was made.</summary>
/// <param name="Text">What was done.</param>
internal sealed record WorkChange(string Text);

[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase, DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull)]
[JsonSerializable(typeof(WorkResponse))]
internal sealed partial class WorkJson : JsonSerializerContext;
