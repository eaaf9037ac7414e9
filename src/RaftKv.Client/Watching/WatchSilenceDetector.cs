using RaftKv.Etcd.Wire;

namespace RaftKv.Client.Watching;

/// <summary>Tells a watch stream that is stuck from one that is idle. The pings of HTTP/2 cannot, because a proxy answers them itself.</summary>
/// <param name="requestTimeout">The client's request timeout. A stuck stream is noticed within twice this time.</param>
/// <param name="time">The client's clock.</param>
internal sealed class WatchSilenceDetector(TimeSpan requestTimeout, TimeProvider time)
{
    private const int DoublingsMax = 4;

    private static readonly TimeSpan IntervalMin = TimeSpan.FromSeconds(1);

    private bool _hasResponse;

    // On a slow link, one large response looks like silence. Waiting longer on each new stream lets it arrive.
    private volatile int _silencesSinceLastEvent;

    private TimeSpan Interval => (requestTimeout * 2 / 3 > IntervalMin ? requestTimeout * 2 / 3 : IntervalMin) * (1 << _silencesSinceLastEvent);

    public void RecordResponse(WatchResponse response)
    {
        Volatile.Write(ref _hasResponse, true);
        if (response.Events.Count > 0)
            _silencesSinceLastEvent = 0;
    }

    /// <summary>Waits until the server has ignored a ping.</summary>
    /// <param name="tryPing">Sends a ping, and returns whether a response is due.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    public async Task WaitForSilenceAsync(Func<bool> tryPing, CancellationToken cancellationToken)
    {
        bool isResponseDue = false;
        while (true)
        {
            await Task.Delay(Interval, time, cancellationToken).ConfigureAwait(false);
            bool hasResponse = Interlocked.Exchange(ref _hasResponse, false);
            if (isResponseDue)
            {
                _silencesSinceLastEvent = hasResponse ? 0 : Math.Min(_silencesSinceLastEvent + 1, DoublingsMax);
                if (!hasResponse)
                    return;
            }
            isResponseDue = !hasResponse && tryPing();
        }
    }
}
