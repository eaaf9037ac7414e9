using RaftKv.Raft;

namespace RaftKv.Commands;

/// <summary>The cluster's clock as a leader read it, and the voters' wall clocks at that moment.</summary>
/// <param name="time">The cluster's elapsed time.</param>
/// <param name="wallClocks">For each voter that has responded, an upper bound of its wall clock, in milliseconds since 1970.</param>
internal sealed class ClusterClockReading(ClusterTime time, IReadOnlyList<(NodeId Member, long Millis)> wallClocks)
{
    public ClusterTime Time => time;

    public IReadOnlyList<(NodeId Member, long Millis)> VoterWallClocks => wallClocks;

    public static ClusterClockReading Read(ref FieldReader reader)
    {
        ClusterTime time = ClusterTime.Read(ref reader);
        List<(NodeId, long)> wallClocks = [];
        for (int remainingCount = reader.ReadCount(CommandCodec.ListLengthMax); remainingCount > 0 && !reader.HasFailed; remainingCount--)
            wallClocks.Add((new NodeId(reader.ReadVarint(long.MaxValue)), reader.ReadVarint(ClusterTime.MillisMax)));
        return new ClusterClockReading(time, wallClocks);
    }

    public void Write(FieldWriter writer)
    {
        time.Write(writer);
        writer.WriteVarint(wallClocks.Count);
        foreach ((NodeId member, long millis) in wallClocks)
        {
            writer.WriteVarint(member.Value);
            writer.WriteVarint(millis);
        }
    }
}
