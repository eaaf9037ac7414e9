using RaftKv.Hosting.Work;

namespace RaftKv.WebConsole.Responses;

/// <summary>A queue's figures, and its first dead letters.</summary>
internal sealed record QueueResponse : QueueSummary
{
    public QueueResponse(QueueSummary queue)
        : base(queue)
    {
    }

    public IReadOnlyList<QueueItemDto> Letters { get; set; } = [];
}

/// <summary>A page of a queue's items. <c>Next</c> continues the listing, and is null on the last page.</summary>
internal sealed record QueueItemsResponse(IReadOnlyList<QueueItemDto> Items, string? Next);

/// <summary>A group's figures, and a page of its items.</summary>
internal sealed record QueueGroupResponse(
    string State, long Depth, long SkippedItems, string? FirstItemId, IReadOnlyList<QueueItemDto> Items, string? Next);

/// <summary>An item, with the beginning of its value.</summary>
internal sealed record QueueItemDto(
    string Id, BytesPreviewDto Value, int Attempts, string? Reason, string? Replica, DateTimeOffset? Since, DateTimeOffset? DueTime, bool IsHung,
    string? State);

/// <summary>The dead letter to requeue or delete.</summary>
internal sealed record DeadLetterParameters(string? Queue, string? Id);
