using System.Net;
using RaftKv.Cli.Directories;
using RaftKv.Cli.Settings;
using RaftKv.Raft;

namespace RaftKv.Cli.Takeover;

/// <summary>Opens the store of a stopped member temporarily, to read it.</summary>
internal static class OfflineStoreOpener
{
    /// <summary>Opens the store. Fails if the member is running.</summary>
    public static Task<KeyValueStore> OpenAsync(
        string dataDirectory, string? logDirectory, MemberIdentity identity, CancellationToken cancellationToken) =>
        KeyValueStore.OpenAsync(
            new KeyValueStoreOptions
            {
                DataDirectory = DataDirectoryLayout.StorePath(dataDirectory),
                LogDirectory = WalDirectoryLocator.FindForStoppedMember(DataDirectoryLayout.StorePath(dataDirectory), logDirectory),
                ClusterId = identity.StoreName,
                NodeId = new NodeId(identity.NodeId),
                Members = identity.GetInitialAddresses(),
                JoinsExisting = identity.Joined,
                Listen = new IPEndPoint(IPAddress.Loopback, 0),
            },
            cancellationToken);
}
