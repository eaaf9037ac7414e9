using System.Globalization;

namespace RaftKv.Node.Workers;

/// <summary>Reads the ordinal of a StatefulSet's pod from its host name.</summary>
internal static class PodOrdinalParser
{
    // Longer numbers are not ordinals: the name of a Deployment's pod ends with five random characters, which may all be digits.
    private const int DigitsMax = 4;

    /// <summary>Returns a member's ordinal. A simulated member has it in its options, so that a seed runs the same way on every machine.</summary>
    public static int? OrdinalOf(RaftNodeOptions options) =>
        options is { UsesDiscovery: true, TestHooks: null } ? Parse(Environment.MachineName) : options.PodOrdinal;

    /// <summary>2 for <c>orders-2</c>; null for a name that does not end with a hyphen and a number.</summary>
    public static int? Parse(string hostName) => hostName.Split('-') is [_, .., { Length: <= DigitsMax } lastSegment]
        && int.TryParse(lastSegment, NumberStyles.None, CultureInfo.InvariantCulture, out int ordinal) ? ordinal : null;
}
