using RaftKv.Raft;
using RaftKv.Raft.Messages;

namespace RaftKv.Node.Transport;

/// <summary>The body of <see cref="FrameKind.AppliedIndexes"/>: for each group, its ID and its applied index, 8 bytes each.</summary>
internal static class AppliedIndexFrameCodec
{
    private const int BytesPerGroup = 16;

    public static void AddFrame(OutgoingFrameBuffer frames, IReadOnlyList<(GroupId Group, LogIndex Applied)> appliedIndexes)
    {
        frames.BeginFrame();
        foreach ((GroupId group, LogIndex appliedIndex) in appliedIndexes)
        {
            RaftWireWriter writer = new(frames.GetSpan(BytesPerGroup));
            writer.WriteInt64(group.Value);
            writer.WriteInt64(appliedIndex.Value);
            frames.Advance(writer.BytesWritten);
        }
        frames.EndFrame(FrameKind.AppliedIndexes);
    }

    /// <summary>Returns false if the body is malformed.</summary>
    public static bool TryDecode(ReadOnlySpan<byte> body, List<(GroupId Group, LogIndex Applied)> appliedIndexes)
    {
        appliedIndexes.Clear();
        if (body.Length % BytesPerGroup != 0)
            return false;
        RaftWireReader reader = new(body);
        while (!reader.IsAtEnd)
        {
            long group = reader.ReadInt64();
            long appliedIndex = reader.ReadInt64();
            if (group < 0 || appliedIndex < 0)
                return false;
            appliedIndexes.Add((new GroupId(group), new LogIndex(appliedIndex)));
        }
        return true;
    }
}
