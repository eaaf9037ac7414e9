using System.Globalization;
using RaftKv.Raft;

namespace RaftKv.Testing.World;

/// <summary>How a simulated cluster with <see cref="MemberOptionsBase.Peers"/> is deployed.</summary>
/// <remarks>As text, it is the number of voters followed by any of <c>listed nat moves ordinals zones=abc</c>.</remarks>
internal sealed record PeersSettings(int Voters)
{
    /// <summary><see cref="MemberOptionsBase.ReplaceVoterAfter"/>. It is shorter than the default, so that short runs reach it.</summary>
    public const int ReplaceTicks = 30;

    /// <summary><see cref="MemberOptionsBase.RemoveMemberAfter"/>, shortened for the same reason.</summary>
    public const int RemoveTicks = 80;

    private const string ZonesPrefix = "zones=";

    /// <summary>Whether the setting lists each initial replica. Discovery does not follow the list, because safety must not depend on it.</summary>
    public bool IsListed { get; init; }

    /// <summary>Whether the replicas run behind published ports, so that their local addresses are of no use to others.</summary>
    public bool IsTranslated { get; init; }

    /// <summary>Whether a replica may get another address at each start, also one that another replica had.</summary>
    public bool Moves { get; init; }

    /// <summary>Whether the replicas have ordinals. Some later replicas then have lower ones, and so are preferred as voters.</summary>
    public bool HasOrdinals { get; init; }

    /// <summary>One letter for the zone of each replica, repeated as often as necessary. Empty for no zones.</summary>
    public string Zones { get; init; } = "";

    /// <exception cref="FormatException">The text is invalid.</exception>
    public static PeersSettings Parse(string[] words) => words.Skip(1).Aggregate(
        new PeersSettings(int.Parse(words[0], CultureInfo.InvariantCulture)),
        static (settings, word) => word switch
        {
            "listed" => settings with { IsListed = true },
            "nat" => settings with { IsTranslated = true },
            "moves" => settings with { Moves = true },
            "ordinals" => settings with { HasOrdinals = true },
            _ when word.StartsWith(ZonesPrefix, StringComparison.Ordinal) => settings with { Zones = word[ZonesPrefix.Length..] },
            _ => throw new FormatException($"'{word}' is not a setting of peers."),
        });

    public string? ZoneOf(NodeId node) => Zones.Length == 0 ? null : Zones.Substring((int)(node.Value - 1) % Zones.Length, 1);

    public int? OrdinalOf(NodeId node) => HasOrdinals ? (int)(node.Value * 8 % 29) : null;

    public override string ToString() => FormattableString.Invariant($"{Voters}") + (IsListed ? " listed" : "") + (IsTranslated ? " nat" : "")
        + (Moves ? " moves" : "") + (HasOrdinals ? " ordinals" : "") + (Zones.Length > 0 ? $" {ZonesPrefix}{Zones}" : "");
}
