using System.Globalization;
using System.Security.Cryptography;
using System.Text.Json;
using Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using RaftKv.EtcdSamples;

namespace RaftKv.Etcd.Tests.Support;

/// <summary>Asks a server for everything that is known of a sample, and compares.</summary>
internal static class ExpectedState
{
    public static async Task RequireAsync(TestServer server, EtcdSample sample)
    {
        JsonElement expected = sample.Expected;
        using GrpcChannel channel = GrpcChannel.ForAddress(server.Url);
        Metadata credentials = await LogInAsync(channel, sample);
        KV.KVClient keys = new(channel);
        await RequireKeysAsync(keys, credentials, expected.GetProperty("kvs"), 0);
        JsonElement older = expected.GetProperty("kvs_at");
        await RequireKeysAsync(keys, credentials, older.GetProperty("kvs"), older.GetProperty("revision").GetInt64());
        await RequireHashesAsync(new Maintenance.MaintenanceClient(channel), credentials, expected);
        await RequireLeasesAsync(new Lease.LeaseClient(channel), credentials, expected);
        await RequireUsersAsync(new Auth.AuthClient(channel), credentials, expected);
        await RequireMembersAsync(new Etcdserverpb.Cluster.ClusterClient(channel), credentials, expected);
        AlarmResponse alarms = await new Maintenance.MaintenanceClient(channel).AlarmAsync(new AlarmRequest(), credentials);
        Assert.Equal(expected.GetProperty("alarms").GetArrayLength(), alarms.Alarms.Count);
    }

    private static async Task<Metadata> LogInAsync(GrpcChannel channel, EtcdSample sample)
    {
        if (!sample.Expected.GetProperty("auth").GetProperty("enabled").GetBoolean())
            return [];
        AuthenticateRequest root = new() { Name = "root", Password = sample.About.GetProperty("passwords").GetProperty("root").GetString() };
        return new Metadata { { "token", (await new Auth.AuthClient(channel).AuthenticateAsync(root)).Token } };
    }

    private static async Task RequireKeysAsync(KV.KVClient client, Metadata credentials, JsonElement expected, long revision)
    {
        RangeRequest all = new() { Key = ByteString.CopyFrom(0), RangeEnd = ByteString.CopyFrom(0), Revision = revision };
        RangeResponse found = await client.RangeAsync(all, credentials);
        Assert.Equal(
            expected.EnumerateArray().Select(pair => string.Join(
                ' ', pair.GetProperty("key").GetString(), Value(pair), pair.GetProperty("create_revision"),
                pair.GetProperty("mod_revision"), pair.GetProperty("version"), pair.GetProperty("lease"))),
            found.Kvs.Select(pair => string.Join(
                ' ', pair.Key.ToStringUtf8(), Shorten(pair.Value), pair.CreateRevision, pair.ModRevision, pair.Version, pair.Lease)));
    }

    private static async Task RequireHashesAsync(Maintenance.MaintenanceClient client, Metadata credentials, JsonElement expected)
    {
        foreach (JsonElement hash in expected.GetProperty("hashkv_at").EnumerateArray().Append(expected.GetProperty("hashkv")))
        {
            HashKVResponse found = await client.HashKVAsync(new HashKVRequest { Revision = hash.GetProperty("revision").GetInt64() }, credentials);
            Assert.Equal(
                (hash.GetProperty("hash").GetUInt32(), hash.GetProperty("compact_revision").GetInt64(), expected.GetProperty("revision").GetInt64()),
                (found.Hash, found.CompactRevision, found.Header.Revision));
        }
    }

    private static async Task RequireLeasesAsync(Lease.LeaseClient client, Metadata credentials, JsonElement expected)
    {
        LeaseLeasesResponse all = await client.LeaseLeasesAsync(new LeaseLeasesRequest(), credentials);
        List<string> found = [];
        foreach (long id in all.Leases.Select(lease => lease.ID).Order())
        {
            LeaseTimeToLiveResponse lease = await client.LeaseTimeToLiveAsync(new LeaseTimeToLiveRequest { ID = id, Keys = true }, credentials);
            Assert.InRange(lease.TTL, lease.GrantedTTL - 60, lease.GrantedTTL);
            found.Add($"{id} {lease.GrantedTTL} {string.Join(',', lease.Keys.Select(key => key.ToStringUtf8()).Order(StringComparer.Ordinal))}");
        }
        Assert.Equal(
            expected.GetProperty("leases").EnumerateArray().OrderBy(lease => lease.GetProperty("id").GetInt64())
                .Select(lease => $"{lease.GetProperty("id")} {lease.GetProperty("granted_ttl")} {Join(lease.GetProperty("keys"))}"),
            found);
    }

    private static async Task RequireUsersAsync(Auth.AuthClient client, Metadata credentials, JsonElement expected)
    {
        AuthStatusResponse status = await client.AuthStatusAsync(new AuthStatusRequest(), credentials);
        JsonElement auth = expected.GetProperty("auth");
        Assert.Equal((auth.GetProperty("enabled").GetBoolean(), auth.GetProperty("revision").GetUInt64()), (status.Enabled, status.AuthRevision));
        List<string> users = [];
        foreach (string user in (await client.UserListAsync(new AuthUserListRequest(), credentials)).Users)
            users.Add($"{user} {string.Join(',', (await client.UserGetAsync(new AuthUserGetRequest { Name = user }, credentials)).Roles)}");
        Assert.Equal(
            expected.GetProperty("users").EnumerateArray().Select(user => $"{user.GetProperty("name")} {Join(user.GetProperty("roles"))}"), users);
        List<string> roles = [];
        foreach (string role in (await client.RoleListAsync(new AuthRoleListRequest(), credentials)).Roles)
        {
            AuthRoleGetResponse found = await client.RoleGetAsync(new AuthRoleGetRequest { Role = role }, credentials);
            IEnumerable<string> permissions = found.Perm.Select(
                right => $"{right.PermType} {right.Key.ToStringUtf8()} {right.RangeEnd.ToStringUtf8()}");
            roles.Add($"{role} {string.Join(',', permissions)}");
        }
        Assert.Equal(
            expected.GetProperty("roles").EnumerateArray().Select(role => $"{role.GetProperty("name")} " + string.Join(
                ',', role.GetProperty("permissions").EnumerateArray().Select(right =>
                    $"{Capital(right.GetProperty("type").GetString()!)} {right.GetProperty("key")} {right.GetProperty("range_end")}"))),
            roles);
    }

    private static async Task RequireMembersAsync(Etcdserverpb.Cluster.ClusterClient client, Metadata credentials, JsonElement expected)
    {
        MemberListResponse found = await client.MemberListAsync(new MemberListRequest(), credentials);
        Assert.Equal(EtcdSample.Id(expected.GetProperty("cluster_id")), found.Header.ClusterId);
        Assert.Equal(
            expected.GetProperty("members").EnumerateArray()
                .Select(member => $"{EtcdSample.Id(member.GetProperty("id"))} {Join(member.GetProperty("peer_urls"))}").Order(StringComparer.Ordinal),
            found.Members.Select(member => $"{member.ID} {string.Join(',', member.PeerURLs)}").Order(StringComparer.Ordinal));
    }

    // Of large values only the digest is on record.
    private static string Value(JsonElement pair) =>
        pair.TryGetProperty("value", out JsonElement value) ? value.GetString()! : pair.GetProperty("value_sha256").GetString()!;

    private static string Shorten(ByteString value) =>
        value.Length < 1000 ? value.ToStringUtf8() : Convert.ToHexStringLower(SHA256.HashData(value.Span));

    private static string Join(JsonElement list) => string.Join(',', list.EnumerateArray().Select(item => item.GetString()));

    private static string Capital(string upper) => upper[0] + upper[1..].ToLower(CultureInfo.InvariantCulture);
}
