using RaftKv.Raft;

namespace RaftKv.Node.Links;

/// <summary>
/// A follower's attempt to carry its leader's load to the other voters much faster. The links between followers are idle, so only a load shows what
/// they can do. It grows with the receipts and ends at the deadline, so a narrow link gets little of it. Not thread-safe.
/// </summary>
internal sealed class LinkTrial(NodeId leader, LinkDatagram.TrialRequest request, TimeSpan startedAt)
{
    public const int ChunkBytes = 16 * 1024;
    public const int ChunksMax = 64;

    // Fewer chunks could pass a traffic shaper as one burst.
    private const int ChunksPerPeerMin = 4;
    private const int FirstChunks = 2;
    private const int ChunksPerReceipt = 3;

    // Equal links must never pass, although a successor has one receiver fewer in the trial.
    private const int SpeedupMin = 3;

    // A leader whose links carry so much that the deadline is shorter is overloaded, and the trial would measure only the scheduler.
    private static readonly TimeSpan DeadlineMin = TimeSpan.FromMilliseconds(10);

    // Admission control keeps the queues of mere overload far shorter. A link this late has not carried most of the bytes that were sent on it, so
    // a successor need not match them.
    private const int StalledSpeedupMax = 12;
    private static readonly TimeSpan StalledDelayMin = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan StalledDeadlineMax = TimeSpan.FromSeconds(1);

    private readonly Dictionary<NodeId, (int Sent, int Received)> _chunksByPeer = [];

    public long Number => request.Trial;

    public TimeSpan StartedAt => startedAt;

    public TimeSpan Deadline => request.Deadline;

    /// <summary>Whether a round trip is far longer than the queue of a link that is merely saturated.</summary>
    public static bool IsStalled(TimeSpan delay) => delay >= StalledDelayMin;

    /// <summary>Returns the deadline of the trial for a late round trip. It grows with the slowness of the leader's links.</summary>
    public static TimeSpan DeadlineFor((TimeSpan Delay, long Bytes) roundTrip)
    {
        // A larger load is represented by a part of it, with the same part of the time.
        TimeSpan deadline = roundTrip.Delay / SpeedupMin / Math.Max(1, (double)roundTrip.Bytes / ChunkBytes / ChunksMax);
        return IsStalled(roundTrip.Delay)
            ? TimeSpan.FromTicks(Math.Max(deadline.Ticks, Math.Min(roundTrip.Delay.Ticks / StalledSpeedupMax, StalledDeadlineMax.Ticks)))
            : deadline;
    }

    /// <summary>Returns the trial that corresponds to one of the leader's late round trips, or null if none could show an advantage.</summary>
    public static LinkDatagram.TrialRequest? CreateRequest(long number, (TimeSpan Delay, long Bytes) roundTrip, IReadOnlyList<NodeId> peers)
    {
        if (peers.Count < 2)
            return null;
        double chunks = (double)roundTrip.Bytes / ChunkBytes;
        TimeSpan deadline = DeadlineFor(roundTrip);
        int chunksPerPeer = Math.Max(ChunksPerPeerMin, (int)Math.Ceiling(Math.Min(chunks, ChunksMax) / (peers.Count - 1)));
        return deadline < DeadlineMin ? null : new LinkDatagram.TrialRequest(number, chunksPerPeer, deadline, peers);
    }

    public void Start(NodeId self, List<(NodeId To, LinkDatagram Datagram)> outbox)
    {
        foreach (NodeId peer in request.Peers)
        {
            if (peer != self && _chunksByPeer.TryAdd(peer, default))
                SendChunks(peer, FirstChunks, outbox);
        }
    }

    public void OnReceipt(NodeId peer, TimeSpan now, List<(NodeId To, LinkDatagram Datagram)> outbox)
    {
        if (now - startedAt > request.Deadline || !_chunksByPeer.TryGetValue(peer, out (int Sent, int Received) chunks))
            return;
        _chunksByPeer[peer] = (chunks.Sent, ++chunks.Received);
        SendChunks(peer, ChunksPerReceipt, outbox);
        if (chunks.Received == request.ChunksPerPeer)
            outbox.Add((leader, new LinkDatagram.FasterLink(Number, peer)));
    }

    private void SendChunks(NodeId peer, int countMax, List<(NodeId To, LinkDatagram Datagram)> outbox)
    {
        (int sent, int received) = _chunksByPeer[peer];
        for (int end = Math.Min(sent + countMax, request.ChunksPerPeer); sent < end; sent++)
            outbox.Add((peer, new LinkDatagram.TrialChunk(Number, WaitsForDisk: sent == 0)));
        _chunksByPeer[peer] = (sent, received);
    }
}
