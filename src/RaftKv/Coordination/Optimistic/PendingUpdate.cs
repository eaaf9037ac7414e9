using System.Runtime.ExceptionServices;

namespace RaftKv.Coordination;

/// <summary>One call in an <see cref="UpdatePipeline"/>.</summary>
/// <param name="Key">The key to update.</param>
/// <param name="SequenceNumber">The order of arrival.</param>
/// <param name="ComputeNewValue">Runs the caller's function, and returns the new value, or null to delete the key.</param>
/// <param name="Deadline">When conflicts end the call.</param>
/// <param name="Cancellation">The caller's token.</param>
internal sealed record PendingUpdate(
    string Key, long SequenceNumber, Func<KeyValue?, byte[]?> ComputeNewValue, WaitDeadline Deadline, CancellationToken Cancellation)
{
    private readonly ExecutionContext? _callerExecutionContext = ExecutionContext.Capture();

    /// <summary>The call's exception, or null after its commit. The task never faults, because a canceled caller would not observe it.</summary>
    public TaskCompletionSource<ExceptionDispatchInfo?> Completion { get; } = new();

    /// <summary>The revision of the commit. Null before it, and if its response was lost.</summary>
    public long? CommitRevision { get; set; }

    /// <summary>The key as the last conflict returned it. Retrying from it saves a read, and so beats the processes that must read first.</summary>
    public RangeResult? ConflictReadResult { get; set; }

    /// <summary>What the function has returned before the update joined the pipeline, and for which value. Null once a batch has used it.</summary>
    public (KeyValue? Input, byte[]? Output)? FirstRun { get; set; }

    /// <summary>The read that the first run was based on, if the update has made its own.</summary>
    public RangeResult? FirstReadResult { get; init; }

    /// <summary>Runs the function, unless its first run had the same input.</summary>
    public byte[]? GetNewValue(KeyValue? pair)
    {
        (KeyValue? Input, byte[]? Output)? firstRun = FirstRun;
        FirstRun = null;
        return firstRun is var (input, output) && (input is null || pair is null ? input == pair : input.Value.Span.SequenceEqual(pair.Value.Span))
            ? output
            : RunFunction(pair);
    }

    public byte[]? RunFunction(KeyValue? pair)
    {
        using AmbientContext.Scope ambient = AmbientContext.Preserve();
        return ComputeNewValue(pair);
    }

    /// <summary>Continues the calling async method in the caller's execution context, which its function and decorators may rely on.</summary>
    public void RestoreCallerExecutionContext() => ExecutionContext.Restore(_callerExecutionContext ?? AmbientContext.Empty);
}
