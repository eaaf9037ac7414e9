using RaftKv.Node.Limits;

namespace RaftKv.Objects;

/// <summary>How old an object's command may be at each step of a backlog, so that it still ends before its deadline.</summary>
internal readonly struct CommandAgeLimits(ObjectHostServices host)
{
    private AdmissionQueue StoreWrites => host.Proposer.Queues.Writes;

    private TimeSpan Slack => host.RequestTimeout / 50;

    /// <summary>An admitted command still waits for the previous batch. If all were too old after that, the batches would be empty.</summary>
    public TimeSpan AtAdmission() => Durations.Max(AtSending() - StoreWrites.ExpectedLatency - (2 * Slack), host.RequestTimeout / 10);

    /// <summary>One write stores the command, and the next its outcome.</summary>
    public TimeSpan AtSending()
    {
        TimeSpan ageMax = Durations.Max(host.RequestTimeout - (2 * StoreWrites.ExpectedLatency) - Slack, host.RequestTimeout / 5);
        // A batch can be admitted just after the store's limit.
        return Durations.Min(ageMax, StoreWrites.WaitMax + (2 * Slack));
    }
}
