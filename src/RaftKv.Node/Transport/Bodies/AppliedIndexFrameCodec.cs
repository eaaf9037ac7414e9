using System.Buffers.Binary;
using RaftKv.Raft;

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
            Span<byte> destination = frames.GetSpan(BytesPerGroup);
            BinaryPrimitives.WriteInt64LittleEndian(destination, group.Value);
            BinaryPrimitives.WriteInt64LittleEndian(destination[8..], appliedIndex.Value);
            frames.Advance(BytesPerGroup);
        }
        frames.EndFrame(FrameKind.AppliedIndexes);
    }

    /// <summary>Returns false if the body is malformed.</summary>
    public static bool TryDecode(ReadOnlySpan<byte> body, List<(GroupId Group, LogIndex Applied)> appliedIndexes)
    {
        appliedIndexes.Clear();
        if (body.Length % BytesPerGroup != 0)
            return false;
        for (; body.Length > 0; body = body[BytesPerGroup..])
        {
            long group = BinaryPrimitives.ReadInt64LittleEndian(body);
            long appliedIndex = BinaryPrimitives.ReadInt64LittleEndian(body[8..]);
            if (group < 0 || appliedIndex < 0)
                return false;
            appliedIndexes.Add((new GroupId(group), new LogIndex(appliedIndex)));
        }
        return true;
    }
}
