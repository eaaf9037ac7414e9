using RaftKv.Node.Limits;

namespace RaftKv.Objects;

/// <summary>How old an object's command may be at each step of a backlog, so that it still ends before its deadline.</summary>
/// <param name="storeWrites">The queue of the store's writes.</param>
/// <param name="timeout">The request timeout.</param>
internal readonly struct CommandAgeLimits(AdmissionQueue storeWrites, TimeSpan timeout)
{
    private TimeSpan Slack => timeout / 50;

    /// <summary>An admitted command still waits for the previous batch. If all were too old after that, the batches would be empty.</summary>
    public TimeSpan AtAdmission() => Durations.Max(AtSending() - storeWrites.ExpectedLatency - (2 * Slack), timeout / 10);

    /// <summary>One write stores the command, and the next its outcome.</summary>
    public TimeSpan AtSending()
    {
        TimeSpan ageMax = Durations.Max(timeout - (2 * storeWrites.ExpectedLatency) - Slack, timeout / 5);
        // A batch can be admitted just after the store's limit.
        return Durations.Min(ageMax, storeWrites.WaitMax + (2 * Slack));
    }
}
