namespace RaftKv.WebConsole.Responses;

/// <summary>A page of locks. <c>Next</c> continues the listing, and is null on the last page.</summary>
internal sealed record LocksResponse(IReadOnlyList<WaitQueueDto> Locks, string? Next);

/// <summary>A page of one lock's contenders.</summary>
/// <param name="Lock">The lock, or null if it has no contenders.</param>
/// <param name="From">The position of the first listed contender. The oldest has position 0.</param>
/// <param name="Next">The position at which the next page starts, or null on the last page.</param>
internal sealed record LockResponse(WaitQueueDto? Lock, int From, int? Next);

/// <summary>The holders and waiters of one lock, election, semaphore, barrier or service.</summary>
internal sealed class WaitQueueDto
{
    public required BytesPreviewDto Name { get; init; }

    /// <summary>A kind of <see cref="LeaseUse"/>, or null if it is unknown.</summary>
    public required string? Kind { get; init; }

    /// <summary>The size of a semaphore.</summary>
    public required int Slots { get; init; }

    public required int ContenderCount { get; init; }

    /// <summary>How many of the oldest contenders are holders, or null if the kind is unknown.</summary>
    public required int? HolderCount { get; init; }

    /// <summary>The listed contenders, oldest first.</summary>
    public required IReadOnlyList<LockContenderDto> Contenders { get; init; }
}

/// <summary>A holder or a waiter, with the value that it wrote.</summary>
internal sealed record LockContenderDto(BytesPreviewDto Value, string Lease, long FencingToken, LeaseOwnerDto? Instance);
