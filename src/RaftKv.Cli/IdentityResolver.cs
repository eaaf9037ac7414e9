using System.Net;
using RaftKv.Cli.Directories;
using RaftKv.Cli.Settings;
using RaftKv.Node;
using RaftKv.Node.Transport;
using RaftKv.Raft;

namespace RaftKv.Cli;

/// <summary>
/// Determines a member's identity. It comes from the data directory, from the bootstrap flags, or from the cluster that the member was added to.
/// </summary>
internal static class IdentityResolver
{
    private const int ForcedMax = 99;

    // The cluster names that the store uses. Every cluster starts with the first name, and each force-new-cluster switches to the next name. Clusters
    // are distinguished by their member IDs, which are derived from the peer URLs and the token.
    private static readonly string[] StoreNames = ["etcd", .. Enumerable.Range(1, ForcedMax).Select(time => $"etcd-{time}")];

    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(5);

    /// <summary>The store's cluster name until the first force-new-cluster.</summary>
    public static string FirstStoreName => StoreNames[0];

    /// <exception cref="SettingsException">The member was not added to the cluster, or no member of the cluster was reachable.</exception>
    public static async Task<MemberIdentity> EnterAsync(ServerSettings settings, ICertificateSource? certificates)
    {
        if (MemberIdentityFile.Read(settings.DataDirectory) is { } known)
            return settings.ForcesNewCluster || known.NextStoreName is not null ? Force(settings.DataDirectory, settings.LogDirectory, known) : known;
        MemberIdentity identity = settings.JoinsExisting
            ? await FindSelfAsync(settings, certificates).ConfigureAwait(false)
            : Found(settings);
        MemberIdentityFile.Write(settings.DataDirectory, identity);
        return identity;
    }

    // Turns this member into a one-member cluster. The cluster gets a new name, so that the old members cannot disturb it. If this is interrupted,
    // the next start completes it.
    public static MemberIdentity Force(string dataDirectory, string? logDirectory, MemberIdentity known)
    {
        string next = known.NextStoreName ?? StoreNames.ElementAtOrDefault(Array.IndexOf(StoreNames, known.StoreName) + 1)
            ?? throw new SettingsException($"a new cluster was already forced {ForcedMax} times, which is the limit; restore a backup instead");
        // Check before recording NextStoreName. Otherwise the next start would complete an operation that was refused.
        string store = DataLayout.Store(dataDirectory);
        LayoutMigration.RequireStopped(store);
        KeyValueStoreOptions places = new() { DataDirectory = store, LogDirectory = LogFolder.Find(store, logDirectory) };
        MemberIdentityFile.Write(dataDirectory, known with { NextStoreName = next });
        try
        {
            StoreRecovery.ForceNewCluster(places, next);
        }
        catch (RaftKvException e) when (known.NextStoreName is not null && e.Error == RaftKvError.InvalidOptions)
        {
            // An interrupted run already renamed the store, and only the identity file is out of date.
        }
        MemberIdentity forced = known with { StoreName = next, NextStoreName = null };
        MemberIdentityFile.Write(dataDirectory, forced);
        return forced;
    }

    private static MemberIdentity Found(ServerSettings settings) => new(
        FirstStoreName,
        settings.Cluster.Self.NodeId.Value,
        false,
        settings.Cluster.All.ToDictionary(
            member => member.NodeId.Value, member => MemberEndPoint.Format(UrlList.ToReach(member.PeerUrls[0]))))
    {
        FounderUrls = settings.Cluster.All.ToDictionary(member => member.Id, member => member.PeerUrls.ToArray()),
    };

    private static async Task<MemberIdentity> FindSelfAsync(ServerSettings settings, ICertificateSource? certificates)
    {
        settings.Peers.Assume(settings.Cluster.All);
        List<string> failures = [];
        bool wasAnswered = false;
        foreach (string url in settings.Cluster.All.Where(member => member != settings.Cluster.Self).SelectMany(member => member.PeerUrls))
        {
            using CancellationTokenSource patience = new(Patience, TimeProvider.System);
            try
            {
                // Try each of this member's peer URLs, because the cluster records only the first URL that was passed to "member add".
                foreach (EndPoint own in settings.Cluster.Self.PeerUrls.Select(UrlList.ToReach))
                {
                    (string name, NodeId? self) = await AskAsync(UrlList.ToReach(url), own, certificates, patience.Token).ConfigureAwait(false);
                    if (self is { } found)
                        return new MemberIdentity(name, found.Value, true, []);
                }
                wasAnswered = true;
            }
            catch (RaftKvException e)
            {
                failures.Add(e.Message);
            }
        }
        throw new SettingsException(wasAnswered
            ? $"the cluster has no member at {settings.Cluster.Self.PeerUrls[0]}; add it first: "
                + $"etcdctl member add {settings.Name} --peer-urls={settings.Cluster.Self.PeerUrls[0]}"
            : $"could not retrieve cluster information from the given URLs: {string.Join(' ', failures)}");
    }

    // Members respond only to the right cluster name, so try the names in order. The first almost always matches.
    private static async Task<(string Name, NodeId? Self)> AskAsync(
        EndPoint member, EndPoint own, ICertificateSource? certificates, CancellationToken cancellationToken)
    {
        for (int at = 0; ; at++)
        {
            try
            {
                string name = StoreNames[at];
                return (name, await MemberLookup.FindAsync(name, member, own, certificates, cancellationToken).ConfigureAwait(false));
            }
            catch (RaftKvException e) when (at < ForcedMax && e.Error == RaftKvError.InvalidOptions)
            {
                // Try the next name.
            }
        }
    }
}
