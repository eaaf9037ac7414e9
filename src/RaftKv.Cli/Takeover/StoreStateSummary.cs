using RaftKv.Etcd.Takeover;

namespace RaftKv.Cli.Takeover;

/// <summary>
/// Summarizes the state that changes when clients write, but not when a server merely runs. Leases are not included, except through changes to their
/// keys.
/// </summary>
/// <param name="Revision">The revision of the keys.</param>
/// <param name="Users">Whether authentication is enabled, and the auth revision.</param>
/// <param name="Members">The members, with their peer URLs and learner flags.</param>
internal sealed record StoreStateSummary(long Revision, string Users, string Members)
{
    /// <summary>Whether no key or user was ever written.</summary>
    public bool IsEmpty() => Revision <= 1 && Users == FormatAuthState(false, 1);

    public static StoreStateSummary Of(EtcdSummary summary) => new(
        summary.Revision,
        FormatAuthState(summary.IsAuthEnabled, summary.AuthRevision),
        string.Join("; ", summary.Members.OrderBy(member => member.Id)
            .Select(member => $"{member.Id:x} {string.Join(',', member.PeerUrls)}{(member.IsLearner ? " learner" : "")}")));

    private static string FormatAuthState(bool isEnabled, long revision) => $"{(isEnabled ? "on" : "off")} {Math.Max(1, revision)}";
}
