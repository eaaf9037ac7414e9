using RaftKv.Raft;

namespace RaftKv.Commands;

/// <summary>The cluster's clock as a leader read it, and the voters' wall clocks at that moment.</summary>
/// <param name="time">The cluster's elapsed time.</param>
/// <param name="wallClocks">For each voter that has responded, an upper bound of its wall clock, in milliseconds since 1970.</param>
internal sealed class ClockReading(ClockTime time, IReadOnlyList<(NodeId Member, long Millis)> wallClocks)
{
    public ClockTime Time => time;

    public IReadOnlyList<(NodeId Member, long Millis)> WallClocks => wallClocks;

    public static ClockReading Read(ref FieldReader reader)
    {
        ClockTime time = ClockTime.Read(ref reader);
        List<(NodeId, long)> wallClocks = [];
        for (int remaining = reader.Count(CommandCodec.ListMax); remaining > 0 && !reader.Failed; remaining--)
            wallClocks.Add((new NodeId(reader.Varint(long.MaxValue)), reader.Varint(ClockTime.MillisMax)));
        return new ClockReading(time, wallClocks);
    }

    public void Write(FieldWriter writer)
    {
        time.Write(writer);
        writer.Varint(wallClocks.Count);
        foreach ((NodeId member, long millis) in wallClocks)
        {
            writer.Varint(member.Value);
            writer.Varint(millis);
        }
    }
}
