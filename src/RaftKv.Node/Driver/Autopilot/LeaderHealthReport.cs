using System.Buffers.Binary;
using System.Text;
using RaftKv.Raft;

namespace RaftKv.Node.Driver.Autopilot;

/// <summary>The leader's report to one member: the cluster's health and that member's status.</summary>
/// <param name="Term">The leader's term.</param>
/// <param name="SessionId">The session of the member that the report is for, or 0 if the member has not reported.</param>
/// <param name="MemberMayExit">Whether the member is stopping and may exit now.</param>
/// <param name="IsSpareLearner">Whether the member is eligible to vote, but the cluster needs no further voter.</param>
/// <param name="Health">The cluster's health, or null until the leader knows which members are reachable.</param>
/// <remarks>The encoding is in docs/internals/wire.md. Trailing bytes are ignored.</remarks>
internal sealed record LeaderHealthReport(Term Term, long SessionId, bool MemberMayExit, bool IsSpareLearner, ClusterHealth? Health)
{
    private const byte MessageKindByte = 2;
    private const int FixedFieldsBytes = 26;
    private const int MayExitFlag = 1;
    private const int SpareLearnerFlag = 2;
    private const int HasHealthFlag = 4;
    private const int DegradedFlag = 8;
    private const int QuorumWithoutMemberFlag = 16;
    private const int NoReplacementFlag = 32;
    private const int LeaderLeavingFlag = 64;

    // These limits keep the report within one datagram, however many members are unreachable.
    private const int AbsentMembersMax = 1024;
    private const int ActivityTextBytesMax = 16 * 1024;

    /// <summary>Whether the member is shutting down and the healthy voters are a quorum without it.</summary>
    public bool HasQuorumWithoutMember { get; init; }

    /// <summary>Whether no learner can replace a voter, because every learner is shutting down or there is none.</summary>
    public bool HasNoReplacementVoter { get; init; }

    /// <summary>Whether the leader is shutting down and is about to be replaced.</summary>
    public bool IsLeaderLeaving { get; init; }

    public byte[] Encode()
    {
        NodeId[] absentMembers = [.. Health?.Absent.Take(AbsentMembersMax) ?? []];
        string activity = Health?.Activity ?? "";
        int activityBytes = Math.Min(activity.Length, ActivityTextBytesMax);
        byte[] bytes = new byte[FixedFieldsBytes + absentMembers.Length * sizeof(long) + activityBytes];
        bytes[0] = MessageKindByte;
        bytes[1] = (byte)((MemberMayExit ? MayExitFlag : 0) | (IsSpareLearner ? SpareLearnerFlag : 0)
            | (Health is null ? 0 : HasHealthFlag) | (Health?.IsDegraded == true ? DegradedFlag : 0)
            | (HasQuorumWithoutMember ? QuorumWithoutMemberFlag : 0) | (HasNoReplacementVoter ? NoReplacementFlag : 0) | (IsLeaderLeaving
                ? LeaderLeavingFlag
                : 0));
        BinaryPrimitives.WriteInt64LittleEndian(bytes.AsSpan(2), Term.Value);
        BinaryPrimitives.WriteInt64LittleEndian(bytes.AsSpan(10), SessionId);
        BinaryPrimitives.WriteUInt16LittleEndian(bytes.AsSpan(18), (ushort)(Health?.FailuresTolerated ?? 0));
        BinaryPrimitives.WriteUInt16LittleEndian(bytes.AsSpan(20), (ushort)(Health?.Voters ?? 0));
        BinaryPrimitives.WriteUInt16LittleEndian(bytes.AsSpan(22), (ushort)absentMembers.Length);
        BinaryPrimitives.WriteUInt16LittleEndian(bytes.AsSpan(24), (ushort)activityBytes);
        for (int i = 0; i < absentMembers.Length; i++)
            BinaryPrimitives.WriteInt64LittleEndian(bytes.AsSpan(FixedFieldsBytes + i * sizeof(long)), absentMembers[i].Value);
        Encoding.ASCII.GetBytes(activity.AsSpan(0, activityBytes), bytes.AsSpan(bytes.Length - activityBytes));
        return bytes;
    }

    /// <summary>Returns null if the bytes are not a leader report.</summary>
    public static LeaderHealthReport? Decode(ReadOnlySpan<byte> bytes)
    {
        if (bytes.Length < FixedFieldsBytes || bytes[0] != MessageKindByte)
            return null;
        (int absentCount, int activityBytes) =
            (BinaryPrimitives.ReadUInt16LittleEndian(bytes[22..]), BinaryPrimitives.ReadUInt16LittleEndian(bytes[24..]));
        int activityOffset = FixedFieldsBytes + absentCount * sizeof(long);
        if (bytes.Length < activityOffset + activityBytes)
            return null;
        NodeId[] absentMembers = new NodeId[absentCount];
        for (int i = 0; i < absentCount; i++)
            absentMembers[i] = new NodeId(BinaryPrimitives.ReadInt64LittleEndian(bytes[(FixedFieldsBytes + i * sizeof(long))..]));
        ClusterHealth? health = (bytes[1] & HasHealthFlag) == 0 ? null : new()
        {
            FailuresTolerated = BinaryPrimitives.ReadUInt16LittleEndian(bytes[18..]),
            Voters = BinaryPrimitives.ReadUInt16LittleEndian(bytes[20..]),
            Absent = absentMembers,
            IsDegraded = (bytes[1] & DegradedFlag) != 0,
            Activity = Encoding.ASCII.GetString(bytes.Slice(activityOffset, activityBytes)),
        };
        return new LeaderHealthReport(
            new Term(BinaryPrimitives.ReadInt64LittleEndian(bytes[2..])), BinaryPrimitives.ReadInt64LittleEndian(bytes[10..]),
            (bytes[1] & MayExitFlag) != 0, (bytes[1] & SpareLearnerFlag) != 0, health)
        {
            HasQuorumWithoutMember = (bytes[1] & QuorumWithoutMemberFlag) != 0,
            HasNoReplacementVoter = (bytes[1] & NoReplacementFlag) != 0,
            IsLeaderLeaving = (bytes[1] & LeaderLeavingFlag) != 0,
        };
    }
}
