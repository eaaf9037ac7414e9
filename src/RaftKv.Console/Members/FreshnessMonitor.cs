using RaftKv.Node.Telemetry;
using RaftKv.WebConsole.Responses;

namespace RaftKv.WebConsole.Members;

/// <summary>Decides for all pages whether this member's copy of the store is current.</summary>
/// <remarks>
/// A known leader is no proof, because the member may be far behind it. So the monitor passes a read barrier every second. It does so while no page
/// is open too, because an operator who opens the console during an outage needs the age of the data.
/// </remarks>
internal sealed class FreshnessMonitor(KeyValueStore store, TimeProvider time)
{
    private const long Never = long.MinValue;

    private static readonly TimeSpan CheckInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan CurrentAgeMax = TimeSpan.FromSeconds(5);

    private long _confirmedAt = Never;

    public async Task RunAsync(CancellationToken stopping)
    {
        TraceSuppressor.Suppress();
        using PeriodicTimer timer = new(CheckInterval, time);
        do
        {
            long startedAt = time.GetTimestamp();
            Task barrier = store.ReadBarrierAsync(stopping).AsTask();
            // A failure shows as a growing age.
            await barrier.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (barrier.IsCompletedSuccessfully)
                Volatile.Write(ref _confirmedAt, startedAt);
        }
        while (await timer.WaitForNextTickAsync(stopping).ConfigureAwait(false));
    }

    public FreshnessDto Describe(KeyValueStoreStatus status)
    {
        TimeSpan? age = Volatile.Read(ref _confirmedAt) is not Never and var confirmedAt ? time.GetElapsedTime(confirmedAt) : null;
        string? staleReason = status.Fault is not null || status.IsRebuilding ? "This member accepts no requests."
            : status.Leader is null ? "This member cannot reach a quorum."
            : age is null || age > CurrentAgeMax ? "This member has not caught up with a leader."
            : null;
        return new FreshnessDto(age?.TotalSeconds, staleReason);
    }
}
