using System.Buffers.Binary;
using RaftKv.Raft;

namespace RaftKv.Node.Transport;

/// <summary>
/// Identifies a member's process and the clusters that its directory belongs to. It follows the formats in the hello and the welcome. Earlier builds
/// omit it.
/// </summary>
/// <param name="Run">A random, nonzero number for each process. It distinguishes two processes that use the same member ID.</param>
/// <param name="Groups">The groups for which the directory has committed data, at most <see cref="GroupsMax"/>.</param>
/// <remarks><code>run: 8 bytes, how many groups: 1 byte, for each group, identity and disk: 8 bytes each. Little-endian.</code></remarks>
internal sealed record MemberStatement(long Run, IReadOnlyList<GroupStatement> Groups)
{
    /// <summary>The most groups that fit in a hello. That is enough, because one common group reveals a directory from another cluster.</summary>
    public const int GroupsMax = 24;

    private const int FixedBytes = sizeof(long) + 1;
    private const int GroupBytes = 3 * sizeof(long);

    /// <summary>Adds a frame with an updated statement.</summary>
    public static void Add(FrameBuffer frames, MemberStatement statement)
    {
        frames.Begin();
        int length = BytesOf(statement);
        Write(frames.GetSpan(length), statement);
        frames.Advance(length);
        frames.End(FrameKind.Statement);
    }

    public static int BytesOf(MemberStatement? statement) => statement is null ? 0 : FixedBytes + statement.Groups.Count * GroupBytes;

    public static void Write(Span<byte> destination, MemberStatement? statement)
    {
        if (statement is null)
            return;
        BinaryPrimitives.WriteInt64LittleEndian(destination, statement.Run);
        destination[sizeof(long)] = checked((byte)statement.Groups.Count);
        destination = destination[FixedBytes..];
        foreach (GroupStatement group in statement.Groups)
        {
            BinaryPrimitives.WriteInt64LittleEndian(destination, group.Group.Value);
            BinaryPrimitives.WriteInt64LittleEndian(destination[8..], group.Identity);
            BinaryPrimitives.WriteInt64LittleEndian(destination[16..], group.Disk);
            destination = destination[GroupBytes..];
        }
    }

    /// <summary>Reads the statement that follows the formats, or null if there is none. Returns false if it is truncated.</summary>
    public static bool TryRead(ReadOnlySpan<byte> rest, out MemberStatement? statement)
    {
        statement = null;
        if (rest.IsEmpty)
            return true;
        if (rest.Length < FixedBytes || rest.Length < FixedBytes + rest[sizeof(long)] * GroupBytes)
            return false;
        GroupStatement[] groups = new GroupStatement[rest[sizeof(long)]];
        for (int i = 0; i < groups.Length; i++)
        {
            ReadOnlySpan<byte> group = rest[(FixedBytes + i * GroupBytes)..];
            groups[i] = new GroupStatement(
                new GroupId(BinaryPrimitives.ReadInt64LittleEndian(group)),
                BinaryPrimitives.ReadInt64LittleEndian(group[8..]),
                BinaryPrimitives.ReadInt64LittleEndian(group[16..]));
        }
        statement = new MemberStatement(BinaryPrimitives.ReadInt64LittleEndian(rest), groups);
        return true;
    }
}
