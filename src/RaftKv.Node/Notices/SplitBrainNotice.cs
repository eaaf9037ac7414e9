using System.Text;
using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node;

/// <summary>The first byte of a <see cref="SplitBrainNotice"/>. The lower numbers belong to the other reports.</summary>
internal enum SplitBrainNoticeKind : byte
{
    Query = 4,
    Response = 5,

    /// <summary>A part of a discovery probe, which also reaches a member that is not connected.</summary>
    Probe = 6,
}

/// <summary>Where a member's copy of the group began, and who has voted lately. See docs/internals/wire.md.</summary>
internal sealed record SplitBrainNotice(SplitBrainNoticeKind Kind, Term Term, NodeId Leader)
{
    /// <summary>The session of the member that sent the query.</summary>
    public long Session { get; init; }

    /// <summary>An entry that the sender knows to be committed.</summary>
    public LogIndex CommittedIndex { get; init; }

    /// <summary>The group's identity at that entry, or 0.</summary>
    public long Identity { get; init; }

    /// <summary>The voters at that entry. During a joint change, these are the new voters.</summary>
    public IReadOnlyList<NodeId> Voters { get; init; } = [];

    /// <summary>If the sender has led as the sole voter, an entry since which its log has no other voter. Otherwise zero.</summary>
    public LogIndex AloneSince { get; init; }

    public GroupOrigin Origin { get; init; } = GroupOrigin.Unknown;

    /// <summary>Returns null if the bytes are another report, or are malformed. Trailing bytes are ignored.</summary>
    public static SplitBrainNotice? Decode(ReadOnlySpan<byte> bytes)
    {
        if (bytes is not [>= (byte)SplitBrainNoticeKind.Query and <= (byte)SplitBrainNoticeKind.Probe, ..])
            return null;
        using BinaryReader reader = new(new MemoryStream(bytes.ToArray()));
        try
        {
            SplitBrainNotice notice = new((SplitBrainNoticeKind)reader.ReadByte(), new Term(reader.ReadInt64()), new NodeId(reader.ReadInt64()))
            {
                Session = reader.ReadInt64(),
                CommittedIndex = new LogIndex(reader.ReadInt64()),
                Identity = reader.ReadInt64(),
                AloneSince = new LogIndex(reader.ReadInt64()),
                Origin = new GroupOrigin(Encoding.ASCII.GetString(reader.ReadBytes(reader.ReadByte()))),
                Voters = [.. Enumerable.Range(0, reader.ReadUInt16()).Select(_ => new NodeId(reader.ReadInt64()))],
            };
            return notice.Origin.IsValid ? notice : null;
        }
        catch (EndOfStreamException)
        {
            return null;
        }
    }

    public byte[] Encode()
    {
        using MemoryStream stream = new();
        using BinaryWriter writer = new(stream);
        writer.Write((byte)Kind);
        foreach (long number in (ReadOnlySpan<long>)[Term.Value, Leader.Value, Session, CommittedIndex.Value, Identity, AloneSince.Value])
            writer.Write(number);
        writer.Write(checked((byte)Origin.Name.Length));
        writer.Write(Encoding.ASCII.GetBytes(Origin.Name));
        writer.Write(checked((ushort)Voters.Count));
        foreach (NodeId voter in Voters)
            writer.Write(voter.Value);
        return stream.ToArray();
    }

    public SplitBrainNotice WithCommitted(LogIndex index, Configuration configuration) =>
        this with { CommittedIndex = index, Identity = configuration.Identity, Voters = configuration.Voters.ToArray() };

    /// <summary>Whether the sender is in the cluster with the given identity, and knows another voter than the given member.</summary>
    public bool HasVoterBesides(NodeId member, long identity) => identity != 0 && Identity == identity && Voters.Any(voter => voter != member);

    /// <summary>
    /// Whether this notice shows that the sender of a claim is not the sole voter. A claim of the current leader in its term was only delayed.
    /// </summary>
    public bool Refutes(NodeId sender, SplitBrainNotice claim) => claim.AloneSince > LogIndex.Zero && CommittedIndex >= claim.AloneSince
        && HasVoterBesides(sender, claim.Identity) && (Leader != sender || Term != claim.Term);
}
