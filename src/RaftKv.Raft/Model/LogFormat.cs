using System.Globalization;

namespace RaftKv.Raft;

/// <summary>
/// The format of a group's log entries. It has two numbers, because the library and the state machine evolve independently. It is part of the
/// <see cref="Membership.Configuration"/>, never decreases, and is raised only to a format that every member supports.
/// </summary>
/// <param name="Library">The library's format number; 1 to <see cref="NumberMax"/>.</param>
/// <param name="Machine">The state machine's format number; 1 to <see cref="NumberMax"/>.</param>
/// <remarks>In text <c>1.2</c>. One format is newer than another when neither number is lower and they are not equal.</remarks>
public readonly record struct LogFormat(int Library, int Machine)
{
    /// <summary>The largest number.</summary>
    public const int NumberMax = ushort.MaxValue;

    /// <summary>The default format, 1.1.</summary>
    public static LogFormat First => new(1, 1);

    /// <summary>Whether both numbers are within their range.</summary>
    public bool IsValid => Library is >= 1 and <= NumberMax && Machine is >= 1 and <= NumberMax;

    /// <summary>Whether neither number is lower than the other format's.</summary>
    public bool IsAtLeast(LogFormat other) => Library >= other.Library && Machine >= other.Machine;

    /// <summary>Returns the lower of each of the two numbers, which is the newest format that two builds both support.</summary>
    public static LogFormat Lower(LogFormat one, LogFormat other) =>
        new(Math.Min(one.Library, other.Library), Math.Min(one.Machine, other.Machine));

    /// <summary>The text form.</summary>
    public override string ToString() => string.Create(CultureInfo.InvariantCulture, $"{Library}.{Machine}");
}
