using System.Diagnostics;

namespace RaftKv.Load.Overload;

/// <summary>Counts how calls end. Times are in seconds since the instance was created.</summary>
internal sealed class CallOutcomes
{
    private readonly Lock _gate = new();
    private readonly long _start = Stopwatch.GetTimestamp();

    public List<int> SucceededBySecond { get; init; } = [];

    public int Succeeded { get; set; }

    public int Busy { get; set; }

    public int Unknown { get; set; }

    public int Canceled { get; set; }

    public int Other { get; set; }

    public int Failed => Busy + Unknown + Canceled + Other;

    public int SucceededBeforeFailure { get; set; }

    public double? FirstFailureSeconds { get; set; }

    public double LastEndSeconds { get; set; }

    public double SlowestMillis { get; set; }

    /// <summary>The first message of each kind of error.</summary>
    public Dictionary<string, string> Messages { get; init; } = [];

    /// <summary>Makes a call and counts its outcome. It does not rethrow, because an exception costs more CPU time than a put.</summary>
    /// <returns>Whether the call succeeded.</returns>
    public async Task<bool> ObserveAsync(Func<Task> call)
    {
        long start = Stopwatch.GetTimestamp();
        Task task;
        try
        {
            task = call();
        }
        catch (RaftKvException e)
        {
            task = Task.FromException(e);
        }
        await task.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        lock (_gate)
        {
            LastEndSeconds = Stopwatch.GetElapsedTime(_start).TotalSeconds;
            SlowestMillis = Math.Max(SlowestMillis, Stopwatch.GetElapsedTime(start).TotalMilliseconds);
            if (task.IsCompletedSuccessfully)
                CountSuccess();
            else
                CountFailure(task.Exception?.InnerException);
        }
        return task.IsCompletedSuccessfully;
    }

    private void CountSuccess()
    {
        Succeeded++;
        if (FirstFailureSeconds is null)
            SucceededBeforeFailure++;
        while (SucceededBySecond.Count <= LastEndSeconds)
            SucceededBySecond.Add(0);
        SucceededBySecond[^1]++;
    }

    private void CountFailure(Exception? failure)
    {
        FirstFailureSeconds ??= LastEndSeconds;
        switch (failure)
        {
            case null or OperationCanceledException:
                Canceled++;
                return;
            case RaftKvException { Outcome: WriteOutcome.Unknown }:
                Unknown++;
                break;
            case RaftKvException { Error: RaftKvError.Busy, Outcome: WriteOutcome.NotApplied }:
                Busy++;
                break;
            default:
                Other++;
                break;
        }
        Messages.TryAdd(failure is RaftKvException known ? $"{known.Error}, {known.Outcome}" : failure.GetType().Name, failure.Message);
    }
}
