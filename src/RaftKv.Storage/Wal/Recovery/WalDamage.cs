namespace RaftKv.Storage.Wal;

/// <summary>The kinds of damage to a log. A torn write at the end of the log is not damage.</summary>
public enum WalDamageKind
{
    /// <summary>Durable records are corrupt. The records after them are intact.</summary>
    Records,

    /// <summary>A segment in the middle of the log is missing.</summary>
    MissingSegment,

    /// <summary>A segment has a damaged header, is truncated, or does not match its file name.</summary>
    UnreadableSegment,

    /// <summary>A segment belongs to another log.</summary>
    ForeignSegment,

    /// <summary>A segment has a format version that this program does not know.</summary>
    NewerFormat,
}

/// <summary>A damaged part of the log, and what was lost there.</summary>
/// <param name="Kind">What is wrong.</param>
/// <param name="File">The segment file.</param>
/// <param name="Offset">Where the damage begins, in bytes from the start of the file.</param>
/// <param name="Bytes">The length of the damage, or 0 if records or the whole file are missing.</param>
/// <param name="What">A description of the damage.</param>
/// <param name="Lost">What is known to be lost, by group; exact when <paramref name="LossIsKnown"/>.</param>
/// <param name="LossIsKnown">
/// Whether later records of every group show what was lost. If not, a group's last entries or its state may be lost too.
/// </param>
public sealed record WalDamage(
    WalDamageKind Kind, string File, long Offset, long Bytes, string What, IReadOnlyList<WalLoss> Lost, bool LossIsKnown)
{
    /// <summary>The place and the description, for messages.</summary>
    internal string Describe() => $"{File}, offset {Offset}: {What}";
}

/// <summary>What a group lost.</summary>
/// <param name="Group">The group.</param>
/// <param name="FirstIndex">The first entry lost.</param>
/// <param name="LastIndex">The last lost entry. If only the state was lost, it is one less than the first.</param>
/// <param name="State">Whether the latest durable state blob was lost, so that an older one is returned.</param>
public sealed record WalLoss(long Group, long FirstIndex, long LastIndex, bool State);

/// <summary>The files belong to another log, or have a newer format. They were not used or changed.</summary>
/// <param name="damage">A description of the problem.</param>
public sealed class WalFormatException(WalDamage damage) : StorageException($"{damage.File}: {damage.What}")
{
    /// <summary>A description of the problem.</summary>
    public WalDamage Damage { get; } = damage;
}
