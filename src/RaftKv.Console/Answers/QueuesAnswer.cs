namespace RaftKv.WebConsole.Answers;

/// <summary>The queues that an application has registered.</summary>
/// <param name="Queues">The first queues, by name.</param>
/// <param name="HasMore">Whether further queues are not listed.</param>
internal sealed record QueuesAnswer(IReadOnlyList<QueueAnswer> Queues, bool HasMore);

/// <summary>A queue's status.</summary>
internal sealed record QueueAnswer(string Name, long Depth, long Ready, double? OldestSeconds, long DeadLetters)
{
    /// <summary>The first dead letters, if this queue alone was requested.</summary>
    public IReadOnlyList<DeadLetterAnswer>? Letters { get; init; }
}

/// <summary>A dead letter, with the beginning of its value.</summary>
internal sealed record DeadLetterAnswer(string Id, BytesAnswer Value, int Attempts, string? Reason);

/// <summary>The dead letter to requeue or delete.</summary>
internal sealed record DeadLetterParameters(string? Queue, string? Id);
