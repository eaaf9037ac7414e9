using System.Collections.ObjectModel;

namespace RaftKv.Storage.Wal;

/// <summary>The content of a log, and any damage.</summary>
/// <param name="Segments">The readable segments that the log needs, in order.</param>
/// <param name="Groups">The groups, in ascending order.</param>
/// <param name="TornTail">A write that a crash interrupted. It is not damage, and opening the log truncates it.</param>
/// <param name="Damage">What is damaged or missing, in the order of the log.</param>
internal sealed record WalVerification(
    IReadOnlyList<WalSegmentInfo> Segments, IReadOnlyList<WalGroupInfo> Groups, WalTornTail? TornTail, IReadOnlyList<WalDamage> Damage)
{
    /// <summary>Whether all durable data is intact.</summary>
    public bool IsSound => Damage.Count == 0;

    /// <summary>The state blob of each group.</summary>
    internal IReadOnlyDictionary<long, ReadOnlyMemory<byte>> GroupStates { get; init; } = ReadOnlyDictionary<long, ReadOnlyMemory<byte>>.Empty;
}

/// <summary>One segment.</summary>
/// <param name="File">The file.</param>
/// <param name="Sequence">The segment's sequence number.</param>
/// <param name="FileBytes">The length reserved.</param>
/// <param name="UsedBytes">Where its records end.</param>
/// <param name="Records">The number of intact records.</param>
/// <param name="IsSealed">Whether the log continues in the next segment.</param>
internal sealed record WalSegmentInfo(string File, long Sequence, long FileBytes, long UsedBytes, int Records, bool IsSealed);

/// <summary>One group.</summary>
/// <param name="Group">Its number.</param>
/// <param name="FirstIndex">The first entry.</param>
/// <param name="LastIndex">The last entry; one less than the first when there is none.</param>
/// <param name="StateBytes">Length of its state blob.</param>
internal sealed record WalGroupInfo(long Group, long FirstIndex, long LastIndex, int StateBytes);

/// <summary>One record, as docs/format.md describes it.</summary>
/// <param name="Offset">Where it begins in its file.</param>
/// <param name="Type">The name of its type.</param>
/// <param name="Group">The group.</param>
/// <param name="Index">The index; its meaning depends on the type.</param>
/// <param name="Tag">The tag; its meaning depends on the type.</param>
/// <param name="Kind">The caller's byte.</param>
/// <param name="StoredBytes">Payload bytes as stored.</param>
/// <param name="RawBytes">Payload bytes before compression.</param>
internal sealed record WalRecordInfo(long Offset, string Type, long Group, long Index, long Tag, byte Kind, int StoredBytes, int RawBytes);
