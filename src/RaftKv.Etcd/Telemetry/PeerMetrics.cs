using System.Collections.Concurrent;
using Prometheus;
using RaftKv.Etcd.Members;

namespace RaftKv.Etcd.Telemetry;

/// <summary>The peer metrics, under the names that etcd dashboards use.</summary>
internal sealed class PeerMetrics(MetricFactory factory, EtcdMemberRegistry members)
{
    private readonly Counter _sentBytes = factory.CreateCounter("etcd_network_peer_sent_bytes_total", "Bytes sent to a member.", "To");
    private readonly Counter _receivedBytes = factory.CreateCounter(
        "etcd_network_peer_received_bytes_total", "Bytes received from a member.", "From");
    private readonly Counter _sendFailures = factory.CreateCounter("etcd_network_peer_sent_failures_total", "Failures to send to a member.", "To");
    private readonly Gauge _knownPeers = factory.CreateGauge("etcd_network_known_peers", "1 for each member.", "Local", "Remote");

    private readonly Gauge _activePeers =
        factory.CreateGauge("etcd_network_active_peers", "1 for each peer that is reachable.", "Local", "Remote");

    private readonly Counter _disconnects =
        factory.CreateCounter("etcd_network_disconnected_peers_total", "Disconnections from a peer.", "Local", "Remote");

    private readonly Histogram _roundTripTimes = factory.CreateHistogram(
        "etcd_network_peer_round_trip_time_seconds", "The round-trip time to a peer.", ["To"],
        new HistogramConfiguration { Buckets = Histogram.ExponentialBuckets(0.0001, 2, 16) });

    // Keyed by node ID. The etcd IDs are looked up at scrape time, because a new member learns them only after its first messages.
    private readonly ConcurrentDictionary<long, PeerTrafficCounters> _trafficByPeer = [];

    public static string LabelOf(ulong memberId) => memberId.ToString("x", null);

    public void RecordRoundTrip(ulong memberId, TimeSpan elapsed) => _roundTripTimes.WithLabels(LabelOf(memberId)).Observe(elapsed.TotalSeconds);

    public void RecordSent(long peerId, long bytes) => Interlocked.Add(ref TrafficOf(peerId).SentBytes, bytes);

    public void RecordReceived(long peerId, long bytes)
    {
        PeerTrafficCounters traffic = TrafficOf(peerId);
        Interlocked.Add(ref traffic.ReceivedBytes, bytes);
        Volatile.Write(ref traffic.ActiveFlag, 1);
    }

    public void RecordFailure(long peerId)
    {
        PeerTrafficCounters traffic = TrafficOf(peerId);
        Interlocked.Increment(ref traffic.FailureCount);
        Interlocked.Add(ref traffic.DisconnectCount, Interlocked.Exchange(ref traffic.ActiveFlag, 0));
    }

    /// <summary>Updates the metrics. A member's series exist from when it is added until it is removed, so that its counters begin at zero.</summary>
    public void PublishToPrometheus()
    {
        string localLabel = LabelOf(members.LocalMemberId);
        Dictionary<string, long> nodeIdsByLabel = members.List().ToDictionary(member => LabelOf(member.ID), member => EtcdIds.Node(member.ID).Value);
        foreach ((string peerLabel, long node) in nodeIdsByLabel)
        {
            _knownPeers.WithLabels(localLabel, peerLabel).Set(1);
            if (peerLabel == localLabel)
                continue;
            PeerTrafficCounters traffic = TrafficOf(node);
            _sentBytes.WithLabels(peerLabel).IncTo(traffic.SentBytes);
            _receivedBytes.WithLabels(peerLabel).IncTo(traffic.ReceivedBytes);
            _sendFailures.WithLabels(peerLabel).IncTo(traffic.FailureCount);
            _disconnects.WithLabels(localLabel, peerLabel).IncTo(traffic.DisconnectCount);
            _activePeers.WithLabels(localLabel, peerLabel).Set(traffic.ActiveFlag);
            _roundTripTimes.WithLabels(peerLabel);
        }
        foreach (string[] staleLabels in _knownPeers.GetAllLabelValues().Where(
            labels => labels[0] != localLabel || !nodeIdsByLabel.ContainsKey(labels[1])).ToArray())
        {
            _knownPeers.RemoveLabelled(staleLabels);
            _activePeers.RemoveLabelled(staleLabels);
            _disconnects.RemoveLabelled(staleLabels);
            foreach (Counter counter in (Counter[])[_sentBytes, _receivedBytes, _sendFailures])
                counter.RemoveLabelled(staleLabels[1]);
            _roundTripTimes.RemoveLabelled(staleLabels[1]);
        }
    }

    private PeerTrafficCounters TrafficOf(long peerId) => _trafficByPeer.GetOrAdd(peerId, static _ => new PeerTrafficCounters());

    private sealed class PeerTrafficCounters
    {
        public long SentBytes;
        public long ReceivedBytes;
        public long FailureCount;
        public long DisconnectCount;
        public int ActiveFlag;
    }
}
