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
internal sealed record NodeState(HardState HardState, LogPosition Base, Configuration Configuration)
{
    private const byte Version = 3;
    private const int FixedBytes = 58;
    private const int DamageBytes = 17;
    private const int NumbersBytes = 40;
    private const byte DoubtfulFlag = 1;
    private const byte DistrustedFlag = 2;
    private const int RebuildsShift = 2;
    private const byte FlagsMax = DoubtfulFlag | DistrustedFlag | (RebuildsMax << RebuildsShift);

    /// <summary>The count of rebuilds saturates at this value.</summary>
    public const int RebuildsMax = 3;

    /// <summary>The entries after the base that carry configurations, ascending.</summary>
    public LogIndex[] ConfigurationEntries { get; init; } = [];

    /// <summary>
    /// Whether damage may have destroyed newer states or the last entries. The member takes no part in Raft until it is readmitted.
    /// </summary>
    public bool IsDoubtful { get; init; }

    /// <summary>Whether the state machine's state is untrusted. The member takes no part in Raft until a snapshot has replaced it.</summary>
    public bool IsDistrusted { get; init; }

    /// <summary>The number of rebuilds since the whole state last matched the majority's. It saturates at a limit.</summary>
    public int Rebuilds { get; init; }

    /// <summary>
    /// Distinguishes this log from an earlier one that was lost on the same disk. It is part of the incarnation that the group's messages carry. 0 if
    /// nothing was ever lost.
    /// </summary>
    public long Epoch { get; init; }

    /// <summary>The number under which the group was restarted after its log was discarded, or 0 if it has not moved.</summary>
    public long MovedTo { get; init; }

    /// <summary>The snapshot that is being installed, or null.</summary>
    public PendingInstall? Installing { get; init; }

    public byte[] Encode()
    {
        byte[] configuration = ConfigurationCodec.Encode(Configuration);
        byte[] installing = Installing?.Encode() ?? [];
        int indexes = FixedBytes + sizeof(int);
        int installingAt = indexes + ConfigurationEntries.Length * sizeof(long);
        byte[] bytes = new byte[installingAt + sizeof(int) + installing.Length + configuration.Length];
        bytes[0] = Version;
        bytes[1] = (byte)((IsDoubtful ? DoubtfulFlag : 0) | (IsDistrusted ? DistrustedFlag : 0) | (Rebuilds << RebuildsShift));
        BinaryPrimitives.WriteInt64LittleEndian(bytes.AsSpan(2), Epoch);
        BinaryPrimitives.WriteInt64LittleEndian(bytes.AsSpan(10), MovedTo);
        Span<byte> numbers = bytes.AsSpan(1 + DamageBytes);
        BinaryPrimitives.WriteInt64LittleEndian(numbers, HardState.Term.Value);
        BinaryPrimitives.WriteInt64LittleEndian(numbers[8..], HardState.VotedFor.Value);
        BinaryPrimitives.WriteInt64LittleEndian(numbers[16..], HardState.Commit.Value);
        BinaryPrimitives.WriteInt64LittleEndian(numbers[24..], Base.Term.Value);
        BinaryPrimitives.WriteInt64LittleEndian(numbers[32..], Base.Index.Value);
        BinaryPrimitives.WriteInt32LittleEndian(bytes.AsSpan(FixedBytes), ConfigurationEntries.Length);
        for (int i = 0; i < ConfigurationEntries.Length; i++)
            BinaryPrimitives.WriteInt64LittleEndian(bytes.AsSpan(indexes + i * sizeof(long)), ConfigurationEntries[i].Value);
        BinaryPrimitives.WriteInt32LittleEndian(bytes.AsSpan(installingAt), installing.Length);
        installing.CopyTo(bytes, installingAt + sizeof(int));
        configuration.CopyTo(bytes, bytes.Length - configuration.Length);
        return bytes;
    }

    /// <summary>Returns null if the bytes are not a state blob of a known version.</summary>
    public static NodeState? Decode(ReadOnlySpan<byte> bytes)
    {
        if (bytes.Length < FixedBytes - DamageBytes || bytes[0] is < 1 or > Version)
            return null;
        byte version = bytes[0];
        int damageBytes = version < Version ? 0 : DamageBytes;
        if (bytes.Length < FixedBytes - DamageBytes + damageBytes || (damageBytes > 0 && bytes[1] > FlagsMax))
            return null;
        ReadOnlySpan<byte> numbers = bytes[(1 + damageBytes)..];
        ReadOnlySpan<byte> rest = numbers[NumbersBytes..];
        LogIndex[] indexes = [];
        PendingInstall? installing = null;
        if (version > 1 && !(TryReadIndexes(ref rest, out indexes) && PendingInstall.TryRead(ref rest, out installing)))
            return null;
        if (!ConfigurationCodec.TryDecode(rest, out Configuration configuration))
            return null;
        HardState hardState = new(
            new Term(BinaryPrimitives.ReadInt64LittleEndian(numbers)),
            new NodeId(BinaryPrimitives.ReadInt64LittleEndian(numbers[8..])),
            new LogIndex(BinaryPrimitives.ReadInt64LittleEndian(numbers[16..])));
        LogPosition start = new(
            new Term(BinaryPrimitives.ReadInt64LittleEndian(numbers[24..])),
            new LogIndex(BinaryPrimitives.ReadInt64LittleEndian(numbers[32..])));
        return new NodeState(hardState, start, configuration)
        {
            ConfigurationEntries = indexes,
            Installing = installing,
            IsDoubtful = damageBytes > 0 && (bytes[1] & DoubtfulFlag) != 0,
            IsDistrusted = damageBytes > 0 && (bytes[1] & DistrustedFlag) != 0,
            Rebuilds = damageBytes > 0 ? bytes[1] >> RebuildsShift : 0,
            Epoch = damageBytes > 0 ? BinaryPrimitives.ReadInt64LittleEndian(bytes[2..]) : 0,
            MovedTo = damageBytes > 0 ? BinaryPrimitives.ReadInt64LittleEndian(bytes[10..]) : 0,
        };
    }

    /// <summary>Returns the state after appending entries, which overwrite the log from their first index on.</summary>
    public NodeState AfterAppend(ReadOnlySpan<Entry> appended)
    {
        if (appended.IsEmpty)
            return this;
        int keptCount = ConfigurationEntries.Length;
        while (keptCount > 0 && ConfigurationEntries[keptCount - 1] >= appended[0].Index)
            keptCount--;
        List<LogIndex>? added = null;
        foreach (Entry entry in appended)
        {
            if (entry.Kind == EntryKind.Configuration)
                (added ??= []).Add(entry.Index);
        }
        return keptCount == ConfigurationEntries.Length && added is null
            ? this
            : this with { ConfigurationEntries = [.. ConfigurationEntries.AsSpan(0, keptCount), .. added ?? []] };
    }

    private static bool TryReadIndexes(ref ReadOnlySpan<byte> rest, out LogIndex[] indexes)
    {
        indexes = [];
        if (rest.Length < sizeof(int))
            return false;
        int count = BinaryPrimitives.ReadInt32LittleEndian(rest);
        rest = rest[sizeof(int)..];
        if (count < 0 || rest.Length / sizeof(long) < count)
            return false;
        indexes = new LogIndex[count];
        for (int i = 0; i < count; i++)
        {
            indexes[i] = new LogIndex(BinaryPrimitives.ReadInt64LittleEndian(rest[(i * sizeof(long))..]));
            if (i > 0 && indexes[i] <= indexes[i - 1])
                return false;
        }
        rest = rest[(count * sizeof(long))..];
        return true;
    }
}
