using System.Net;
using Microsoft.Extensions.Logging;
using RaftKv.Node;
using RaftKv.Raft;

namespace RaftKv.Released;

/// <summary>Like <see cref="Layout"/>, for the clusters with differing sessions and the forced ones. Each has ports of its own.</summary>
internal static class RecoveryLayout
{
    public const string SessionClusterId = "sessions";
    public const string ForcedClusterId = "forced";
    public const string SeedFile = "seed.txt";

    public const int SessionPorts = 23820;
    public const int ForcedStorePorts = 23840;
    public const int ForcedWordsPorts = 23850;
    public const int ForcedServerPorts = 23860;

    /// <summary>Each of these slots is in another block of its session.</summary>
    public static readonly int[] SparseSlots = [0, 100, 200];

    public static readonly TimeSpan ShortAttestationInterval = TimeSpan.FromMilliseconds(200);

    public static KeyValueStoreOptions SessionMember(
        string directory, NodeId member, TimeSpan attestationInterval, ILoggerFactory? loggers = null) => new()
    {
        DataDirectory = MemberDirectory(directory, member),
        ClusterId = SessionClusterId,
        NodeId = member,
        Listen = Address(SessionPorts, member),
        Members = Addresses(SessionPorts),
        AttestationInterval = attestationInterval,
        LoggerFactory = loggers,
        LogSegmentBytes = 1 << 20,
        RequestTimeout = Layout.RequestTimeout,
    };

    /// <summary>All three members bootstrap the old cluster. Members 2 and 3 join the forced one.</summary>
    public static KeyValueStoreOptions StoreMember(string directory, NodeId member, bool isForced) => new()
    {
        DataDirectory = MemberDirectory(directory, member),
        ClusterId = isForced ? ForcedClusterId : Layout.ClusterId,
        NodeId = member,
        Listen = Address(ForcedStorePorts, member),
        Members = isForced ? [] : Addresses(ForcedStorePorts),
        JoinThrough = isForced && member != Layout.Members[0] ? Address(ForcedStorePorts, Layout.Members[0]) : null,
        LogSegmentBytes = 8 << 20,
        RequestTimeout = Layout.RequestTimeout,
    };

    public static RaftNodeOptions WordsReplica(string directory, NodeId replica, bool isForced) => new()
    {
        DataDirectory = MemberDirectory(directory, replica),
        ClusterId = isForced ? ForcedClusterId : Layout.ClusterId,
        Listen = Address(ForcedWordsPorts, replica),
        Peers = string.Join(',', Addresses(ForcedWordsPorts).Values),
        RequestTimeout = Layout.RequestTimeout,
    };

    public static string PeerUrl(NodeId member) => $"http://{Address(ForcedServerPorts, member)}";

    /// <summary>Starts a server whose flags list the first <paramref name="clusterSize"/> members, and waits until it serves.</summary>
    public static Task<ServerProcess> StartServerAsync(string directory, NodeId member, int clusterSize, params string[] flags) =>
        ServerProcess.StartAsync(
            ServerProcess.RaftKv, MemberDirectory(directory, member), ServerProcess.FreeUrl(),
            [
                $"--name=m{member.Value}", $"--listen-peer-urls={PeerUrl(member)}", $"--initial-advertise-peer-urls={PeerUrl(member)}",
                $"--initial-cluster={string.Join(',', Layout.Members[..clusterSize].Select(one => $"m{one.Value}={PeerUrl(one)}"))}", .. flags,
            ]);

    public static string MemberDirectory(string directory, NodeId member) => Path.Combine(directory, $"member{member.Value}");

    private static IPEndPoint Address(int ports, NodeId member) => new(IPAddress.Loopback, ports + (int)member.Value);

    private static Dictionary<NodeId, EndPoint> Addresses(int ports) => Layout.Members.ToDictionary(one => one, one => (EndPoint)Address(ports, one));
}
