using System.Collections.Concurrent;
using Prometheus;
using RaftKv.Etcd.Members;

namespace RaftKv.Etcd.Telemetry;

/// <summary>The peer metrics, under the names that etcd dashboards use.</summary>
internal sealed class PeerMetrics(MetricFactory factory, MemberRegistry members)
{
    private readonly Counter _sent = factory.CreateCounter("etcd_network_peer_sent_bytes_total", "Bytes sent to a member.", "To");
    private readonly Counter _received = factory.CreateCounter("etcd_network_peer_received_bytes_total", "Bytes received from a member.", "From");
    private readonly Counter _failures = factory.CreateCounter("etcd_network_peer_sent_failures_total", "Failures to send to a member.", "To");
    private readonly Gauge _known = factory.CreateGauge("etcd_network_known_peers", "1 for each member.", "Local", "Remote");

    private readonly Gauge _active =
        factory.CreateGauge("etcd_network_active_peers", "1 for each peer that is reachable.", "Local", "Remote");

    private readonly Counter _disconnected =
        factory.CreateCounter("etcd_network_disconnected_peers_total", "Disconnections from a peer.", "Local", "Remote");

    private readonly Histogram _roundTrips = factory.CreateHistogram(
        "etcd_network_peer_round_trip_time_seconds", "The round-trip time to a peer.", ["To"],
        new HistogramConfiguration { Buckets = Histogram.ExponentialBuckets(0.0001, 2, 16) });

    // Keyed by node ID. The etcd IDs are looked up at scrape time, because a new member learns them only after its first messages.
    private readonly ConcurrentDictionary<long, Traffic> _traffic = [];

    public static string NameOf(ulong member) => member.ToString("x", null);

    public void RoundTrip(ulong member, TimeSpan elapsed) => _roundTrips.WithLabels(NameOf(member)).Observe(elapsed.TotalSeconds);

    public void Sent(long peer, long bytes) => Interlocked.Add(ref TrafficOf(peer).Sent, bytes);

    public void Received(long peer, long bytes)
    {
        Traffic traffic = TrafficOf(peer);
        Interlocked.Add(ref traffic.Received, bytes);
        Volatile.Write(ref traffic.Active, 1);
    }

    public void Failed(long peer)
    {
        Traffic traffic = TrafficOf(peer);
        Interlocked.Increment(ref traffic.Failures);
        Interlocked.Add(ref traffic.Disconnects, Interlocked.Exchange(ref traffic.Active, 0));
    }

    /// <summary>Updates the metrics. A member's series exist from when it is added until it is removed, so that its counters begin at zero.</summary>
    public void Publish()
    {
        string local = NameOf(members.LocalId);
        Dictionary<string, long> current = members.List().ToDictionary(member => NameOf(member.ID), member => EtcdIds.Node(member.ID).Value);
        foreach ((string name, long node) in current)
        {
            _known.WithLabels(local, name).Set(1);
            if (name == local)
                continue;
            Traffic traffic = TrafficOf(node);
            _sent.WithLabels(name).IncTo(traffic.Sent);
            _received.WithLabels(name).IncTo(traffic.Received);
            _failures.WithLabels(name).IncTo(traffic.Failures);
            _disconnected.WithLabels(local, name).IncTo(traffic.Disconnects);
            _active.WithLabels(local, name).Set(traffic.Active);
            _roundTrips.WithLabels(name);
        }
        foreach (string[] staleLabels in _known.GetAllLabelValues().Where(labels => labels[0] != local || !current.ContainsKey(labels[1])).ToArray())
        {
            _known.RemoveLabelled(staleLabels);
            _active.RemoveLabelled(staleLabels);
            _disconnected.RemoveLabelled(staleLabels);
            foreach (Counter counter in (Counter[])[_sent, _received, _failures])
                counter.RemoveLabelled(staleLabels[1]);
            _roundTrips.RemoveLabelled(staleLabels[1]);
        }
    }

    private Traffic TrafficOf(long peer) => _traffic.GetOrAdd(peer, static _ => new Traffic());

    private sealed class Traffic
    {
        public long Sent;
        public long Received;
        public long Failures;
        public long Disconnects;
        public int Active;
    }
}
