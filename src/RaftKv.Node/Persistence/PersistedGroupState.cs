using System.Buffers.Binary;
using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Persistence;

/// <summary>
/// A group's state blob in the log: the hard state, the log's base, and the indexes of the configuration entries, so that startup needs to read only
/// those.
/// </summary>
/// <remarks>
/// <code>
/// version (3): 1 byte
/// flags: 1 byte (1: doubtful, 2: distrusted, plus 4 times the number of rebuilds)
/// epoch, moved to, term, voted for, commit, base term, base index: 8 bytes each
/// number of configuration entries: 4 bytes; their indexes, ascending: 8 bytes each
/// length of the pending installation, or 0: 4 bytes; its term and index: 8 bytes each; its configuration
/// the configuration at the base
/// </code>
/// Numbers are little-endian. Version 1 had nothing between the base and its configuration. Versions 1 and 2 had no flags, epoch or
/// "moved to". The log's own checksum covers the blob.
/// </remarks>
internal sealed record PersistedGroupState(HardState HardState, LogPosition LogBasePosition, Configuration BaseConfiguration)
{
    private const byte EncodingVersion = 3;
    private const int FixedFieldsBytes = 58;
    private const int RecoveryFieldsBytes = 17;
    private const int RaftFieldsBytes = 40;
    private const byte MayHaveLostDataFlag = 1;
    private const byte NeedsStateRebuildFlag = 2;
    private const int RebuildCountShift = 2;
    private const byte FlagsMax = MayHaveLostDataFlag | NeedsStateRebuildFlag | (RebuildCountMax << RebuildCountShift);

    /// <summary>The count of rebuilds saturates at this value.</summary>
    public const int RebuildCountMax = 3;

    /// <summary>The entries after the base that carry configurations, ascending.</summary>
    public LogIndex[] ConfigurationIndexes { get; init; } = [];

    /// <summary>
    /// Whether damage may have destroyed newer states or the last entries. The member takes no part in Raft until it is readmitted.
    /// </summary>
    public bool MayHaveLostData { get; init; }

    /// <summary>Whether the state machine's state is untrusted. The member takes no part in Raft until a snapshot has replaced it.</summary>
    public bool NeedsStateRebuild { get; init; }

    /// <summary>The number of rebuilds since the whole state last matched the majority's. It saturates at a limit.</summary>
    public int RebuildsSinceLastMatch { get; init; }

    /// <summary>
    /// Distinguishes this log from an earlier one that was lost on the same disk. It is part of the incarnation that the group's messages carry. 0 if
    /// nothing was ever lost.
    /// </summary>
    public long LogIncarnationEpoch { get; init; }

    /// <summary>The number under which the group was restarted after its log was discarded, or 0 if it has not moved.</summary>
    public long MovedToWalGroupId { get; init; }

    /// <summary>The snapshot that is being installed, or null.</summary>
    public PendingSnapshotInstall? PendingInstall { get; init; }

    public byte[] Encode()
    {
        byte[] encodedConfiguration = ConfigurationCodec.Encode(BaseConfiguration);
        byte[] encodedInstall = PendingInstall?.Encode() ?? [];
        int indexesOffset = FixedFieldsBytes + sizeof(int);
        int installOffset = indexesOffset + ConfigurationIndexes.Length * sizeof(long);
        byte[] bytes = new byte[installOffset + sizeof(int) + encodedInstall.Length + encodedConfiguration.Length];
        bytes[0] = EncodingVersion;
        bytes[1] =
            (byte)((MayHaveLostData ? MayHaveLostDataFlag : 0) | (NeedsStateRebuild
                ? NeedsStateRebuildFlag
                : 0) | (RebuildsSinceLastMatch << RebuildCountShift));
        BinaryPrimitives.WriteInt64LittleEndian(bytes.AsSpan(2), LogIncarnationEpoch);
        BinaryPrimitives.WriteInt64LittleEndian(bytes.AsSpan(10), MovedToWalGroupId);
        WriteHardStateInto(bytes);
        Span<byte> raftFields = bytes.AsSpan(1 + RecoveryFieldsBytes);
        BinaryPrimitives.WriteInt64LittleEndian(raftFields[24..], LogBasePosition.Term.Value);
        BinaryPrimitives.WriteInt64LittleEndian(raftFields[32..], LogBasePosition.Index.Value);
        BinaryPrimitives.WriteInt32LittleEndian(bytes.AsSpan(FixedFieldsBytes), ConfigurationIndexes.Length);
        for (int i = 0; i < ConfigurationIndexes.Length; i++)
            BinaryPrimitives.WriteInt64LittleEndian(bytes.AsSpan(indexesOffset + i * sizeof(long)), ConfigurationIndexes[i].Value);
        BinaryPrimitives.WriteInt32LittleEndian(bytes.AsSpan(installOffset), encodedInstall.Length);
        encodedInstall.CopyTo(bytes, installOffset + sizeof(int));
        encodedConfiguration.CopyTo(bytes, bytes.Length - encodedConfiguration.Length);
        return bytes;
    }

    /// <summary>Updates the encoding of a state that differs from this one only in its hard state.</summary>
    public void WriteHardStateInto(Span<byte> encodedState)
    {
        Span<byte> raftFields = encodedState[(1 + RecoveryFieldsBytes)..];
        BinaryPrimitives.WriteInt64LittleEndian(raftFields, HardState.Term.Value);
        BinaryPrimitives.WriteInt64LittleEndian(raftFields[8..], HardState.VotedFor.Value);
        BinaryPrimitives.WriteInt64LittleEndian(raftFields[16..], HardState.Commit.Value);
    }

    /// <summary>Returns null if the bytes are not a state blob of a known version.</summary>
    public static PersistedGroupState? Decode(ReadOnlySpan<byte> bytes)
    {
        if (bytes.Length < FixedFieldsBytes - RecoveryFieldsBytes || bytes[0] is < 1 or > EncodingVersion)
            return null;
        byte version = bytes[0];
        int recoveryFieldsBytes = version < EncodingVersion ? 0 : RecoveryFieldsBytes;
        if (bytes.Length < FixedFieldsBytes - RecoveryFieldsBytes + recoveryFieldsBytes || (recoveryFieldsBytes > 0 && bytes[1] > FlagsMax))
            return null;
        ReadOnlySpan<byte> raftFields = bytes[(1 + recoveryFieldsBytes)..];
        ReadOnlySpan<byte> remainingBytes = raftFields[RaftFieldsBytes..];
        LogIndex[] configurationIndexes = [];
        PendingSnapshotInstall? pendingInstall = null;
        if (version > 1 && !(TryReadIndexes(ref remainingBytes, out configurationIndexes)
            && PendingSnapshotInstall.TryRead(ref remainingBytes, out pendingInstall)))
            return null;
        if (!ConfigurationCodec.TryDecode(remainingBytes, out Configuration configuration))
            return null;
        HardState hardState = new(
            new Term(BinaryPrimitives.ReadInt64LittleEndian(raftFields)),
            new NodeId(BinaryPrimitives.ReadInt64LittleEndian(raftFields[8..])),
            new LogIndex(BinaryPrimitives.ReadInt64LittleEndian(raftFields[16..])));
        LogPosition basePosition = new(
            new Term(BinaryPrimitives.ReadInt64LittleEndian(raftFields[24..])),
            new LogIndex(BinaryPrimitives.ReadInt64LittleEndian(raftFields[32..])));
        return new PersistedGroupState(hardState, basePosition, configuration)
        {
            ConfigurationIndexes = configurationIndexes,
            PendingInstall = pendingInstall,
            MayHaveLostData = recoveryFieldsBytes > 0 && (bytes[1] & MayHaveLostDataFlag) != 0,
            NeedsStateRebuild = recoveryFieldsBytes > 0 && (bytes[1] & NeedsStateRebuildFlag) != 0,
            RebuildsSinceLastMatch = recoveryFieldsBytes > 0 ? bytes[1] >> RebuildCountShift : 0,
            LogIncarnationEpoch = recoveryFieldsBytes > 0 ? BinaryPrimitives.ReadInt64LittleEndian(bytes[2..]) : 0,
            MovedToWalGroupId = recoveryFieldsBytes > 0 ? BinaryPrimitives.ReadInt64LittleEndian(bytes[10..]) : 0,
        };
    }

    /// <summary>Returns the state after appending entries, which overwrite the log from their first index on.</summary>
    public PersistedGroupState WithEntriesAppended(ReadOnlySpan<Entry> appendedEntries)
    {
        if (appendedEntries.IsEmpty)
            return this;
        int keptCount = ConfigurationIndexes.Length;
        while (keptCount > 0 && ConfigurationIndexes[keptCount - 1] >= appendedEntries[0].Index)
            keptCount--;
        List<LogIndex>? addedIndexes = null;
        foreach (Entry entry in appendedEntries)
        {
            if (entry.Kind == EntryKind.Configuration)
                (addedIndexes ??= []).Add(entry.Index);
        }
        return keptCount == ConfigurationIndexes.Length && addedIndexes is null
            ? this
            : this with { ConfigurationIndexes = [.. ConfigurationIndexes.AsSpan(0, keptCount), .. addedIndexes ?? []] };
    }

    private static bool TryReadIndexes(ref ReadOnlySpan<byte> remainingBytes, out LogIndex[] configurationIndexes)
    {
        configurationIndexes = [];
        if (remainingBytes.Length < sizeof(int))
            return false;
        int count = BinaryPrimitives.ReadInt32LittleEndian(remainingBytes);
        remainingBytes = remainingBytes[sizeof(int)..];
        if (count < 0 || remainingBytes.Length / sizeof(long) < count)
            return false;
        configurationIndexes = new LogIndex[count];
        for (int i = 0; i < count; i++)
        {
            configurationIndexes[i] = new LogIndex(BinaryPrimitives.ReadInt64LittleEndian(remainingBytes[(i * sizeof(long))..]));
            if (i > 0 && configurationIndexes[i] <= configurationIndexes[i - 1])
                return false;
        }
        remainingBytes = remainingBytes[(count * sizeof(long))..];
        return true;
    }
}
