using Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;

namespace RaftKv.Etcd.Tests.Lives;

/// <summary>Calls to one member as one user. Every user's password is its name.</summary>
internal sealed class EtcdSession : IDisposable
{
    private static readonly TimeSpan WaitLimit = TimeSpan.FromSeconds(60);

    private readonly GrpcChannel _channel;
    private readonly Metadata _token = [];

    private EtcdSession(TestServer server) => _channel = GrpcChannel.ForAddress(server.Url);

    public KV.KVClient Keys => new(_channel);

    public Lease.LeaseClient Leases => new(_channel);

    public Auth.AuthClient Users => new(_channel);

    public Etcdserverpb.Cluster.ClusterClient Members => new(_channel);

    public Maintenance.MaintenanceClient Maintenance => new(_channel);

    public CallOptions Call => new(_token, DateTime.UtcNow + WaitLimit);

    /// <summary>Signs in where users count.</summary>
    public static async Task<EtcdSession> OpenAsync(TestServer server, string user = "root")
    {
        EtcdSession session = new(server);
        await IsDoneAsync(async () =>
            session._token.Add("token", (await session.Users.AuthenticateAsync(new() { Name = user, Password = user }, session.Call)).Token));
        return session;
    }

    /// <summary>Whether a request was done; a life has refusals in it too.</summary>
    public static async Task<bool> IsDoneAsync(Func<Task> request)
    {
        try
        {
            await request();
            return true;
        }
        catch (RpcException)
        {
            return false;
        }
    }

    public static ByteString Bytes(string text) => ByteString.CopyFromUtf8(text);

    /// <summary>All that clients can learn of the member, a line for each thing.</summary>
    public async Task<List<string>> DescribeAsync()
    {
        RangeResponse all = await Keys.RangeAsync(new RangeRequest { Key = ByteString.CopyFrom(0), RangeEnd = ByteString.CopyFrom(0) }, Call);
        HashKVResponse hash = await Maintenance.HashKVAsync(new HashKVRequest { Revision = 0 }, Call);
        List<string> lines =
        [
            $"member {all.Header.MemberId:x} of {all.Header.ClusterId:x} at revision {all.Header.Revision}",
            $"hash {hash.Hash}, compacted {hash.CompactRevision}",
            .. all.Kvs.Select(pair => $"key {pair}"),
        ];
        foreach (long id in (await Leases.LeaseLeasesAsync(new LeaseLeasesRequest(), Call)).Leases.Select(lease => lease.ID).Order())
            lines.Add($"lease {id} {(await Leases.LeaseTimeToLiveAsync(new LeaseTimeToLiveRequest { ID = id }, Call)).GrantedTTL}");
        AuthStatusResponse auth = await Users.AuthStatusAsync(new AuthStatusRequest(), Call);
        lines.Add($"users count: {auth.Enabled}, revision {auth.AuthRevision}");
        foreach (string user in (await Users.UserListAsync(new AuthUserListRequest(), Call)).Users)
            lines.Add($"user {user} {(await Users.UserGetAsync(new AuthUserGetRequest { Name = user }, Call)).Roles}");
        foreach (string role in (await Users.RoleListAsync(new AuthRoleListRequest(), Call)).Roles)
            lines.Add($"role {role} {(await Users.RoleGetAsync(new AuthRoleGetRequest { Role = role }, Call)).Perm}");
        lines.AddRange((await Maintenance.AlarmAsync(new AlarmRequest(), Call)).Alarms.Select(alarm => $"alarm {alarm}"));
        // Each start has another port for clients.
        lines.AddRange((await Members.MemberListAsync(new MemberListRequest(), Call)).Members.OrderBy(member => member.ID)
            .Select(member => $"member {member.ID:x} '{member.Name}' {member.PeerURLs} learner: {member.IsLearner}"));
        return lines;
    }

    public void Dispose() => _channel.Dispose();
}
