using Authpb;
using Etcdserverpb;
using static RaftKv.Etcd.Tests.Lives.EtcdSession;

namespace RaftKv.Etcd.Tests.Lives;

/// <summary>Requests about few keys, leases, users and roles, so that many are refused when their turn in the log comes.</summary>
internal sealed class RandomRequests(Random random)
{
    private const int LeaseSeconds = 100_000;

    private long _revision = 1;

    public async Task SendAsync(TestServer server, int count)
    {
        using EtcdSession root = await OpenAsync(server);
        using EtcdSession other = await OpenAsync(server, Pick("user", 2));
        for (int at = 0; at < count; at++)
            await IsDoneAsync(() => random.Next(4) == 0 ? AdministerAsync(root) : WorkAsync(random.Next(4) == 0 ? other : root));
    }

    private async Task WorkAsync(EtcdSession session)
    {
        switch (random.Next(12))
        {
            case 0:
                await session.Keys.DeleteRangeAsync(Delete(), session.Call);
                break;
            case 1 or 2:
                await session.Keys.TxnAsync(Transaction(nests: true), session.Call);
                break;
            case 3 or 4:
                await session.Leases.LeaseGrantAsync(new() { ID = random.Next(1, 5), TTL = LeaseSeconds + random.Next(100) }, session.Call);
                break;
            case 5:
                await session.Leases.LeaseRevokeAsync(new() { ID = random.Next(1, 5) }, session.Call);
                break;
            default:
                _revision = (await session.Keys.PutAsync(Put(), session.Call)).Header.Revision;
                break;
        }
    }

    private Task AdministerAsync(EtcdSession root)
    {
        (string user, string role) = (Pick("user", 2), Pick("role", 2));
        Permission right = new() { PermType = (Permission.Types.Type)random.Next(3), Key = Bytes(Pick("k", 3)), RangeEnd = Bytes("k7") };
        return random.Next(16) switch
        {
            0 or 1 => root.Users.UserAddAsync(new() { Name = user, Password = user }, root.Call).ResponseAsync,
            2 or 3 => root.Users.RoleAddAsync(new() { Name = role }, root.Call).ResponseAsync,
            4 or 5 => root.Users.UserGrantRoleAsync(new() { User = user, Role = role }, root.Call).ResponseAsync,
            6 or 7 => root.Users.RoleGrantPermissionAsync(new() { Name = role, Perm = right }, root.Call).ResponseAsync,
            8 => root.Users.RoleRevokePermissionAsync(new() { Role = role, Key = right.Key, RangeEnd = right.RangeEnd }, root.Call).ResponseAsync,
            9 => root.Users.UserRevokeRoleAsync(new() { Name = user, Role = role }, root.Call).ResponseAsync,
            10 => root.Users.RoleDeleteAsync(new() { Role = role }, root.Call).ResponseAsync,
            11 => root.Users.UserDeleteAsync(new() { Name = user }, root.Call).ResponseAsync,
            12 => root.Users.UserChangePasswordAsync(new() { Name = user, Password = user }, root.Call).ResponseAsync,
            13 => root.Keys.CompactAsync(new() { Revision = Math.Max(1, _revision + random.Next(-20, 5)), Physical = true }, root.Call).ResponseAsync,
            14 => FillAsync(root),
            _ => CountUsersAsync(root),
        };
    }

    // Some requests meet a full store.
    private async Task FillAsync(EtcdSession root)
    {
        ulong member = (await root.Members.MemberListAsync(new(), root.Call)).Header.MemberId;
        AlarmRequest alarm = new() { Action = AlarmRequest.Types.AlarmAction.Activate, Alarm = AlarmType.Nospace, MemberID = member };
        await root.Maintenance.AlarmAsync(alarm, root.Call);
        for (int at = 0; at < 4; at++)
            await IsDoneAsync(() => WorkAsync(root));
        alarm.Action = AlarmRequest.Types.AlarmAction.Deactivate;
        await root.Maintenance.AlarmAsync(alarm, root.Call);
    }

    private async Task CountUsersAsync(EtcdSession root)
    {
        await IsDoneAsync(() => root.Users.UserAddAsync(new() { Name = "root", Password = "root" }, root.Call).ResponseAsync);
        await IsDoneAsync(() => root.Users.RoleAddAsync(new() { Name = "root" }, root.Call).ResponseAsync);
        await root.Users.UserGrantRoleAsync(new() { User = "root", Role = "root" }, root.Call);
        if (random.Next(4) == 0)
            await root.Users.AuthDisableAsync(new(), root.Call);
        else
            await root.Users.AuthEnableAsync(new(), root.Call);
    }

    private PutRequest Put() => random.Next(8) switch
    {
        0 => new() { Key = Key(), IgnoreValue = true, Lease = random.Next(5) },
        1 => new() { Key = Key(), Value = Bytes(Pick("v", 1000)), IgnoreLease = true },
        2 or 3 => new() { Key = Key(), Value = Bytes(Pick("v", 1000)), Lease = random.Next(1, 5), PrevKv = random.Next(2) == 0 },
        _ => new() { Key = Key(), Value = Bytes(Pick("v", 1000)), PrevKv = random.Next(2) == 0 },
    };

    private DeleteRangeRequest Delete() =>
        new() { Key = Key(), RangeEnd = random.Next(3) == 0 ? Key() : Bytes(""), PrevKv = random.Next(2) == 0 };

    private TxnRequest Transaction(bool nests)
    {
        RequestOp Operation() => random.Next(nests ? 5 : 4) switch
        {
            0 => new() { RequestDeleteRange = Delete() },
            // At no revision: one that is compacted fails the transaction only at the etcd that was asked, and its members differ from then on.
            1 => new() { RequestRange = new() { Key = Key() } },
            2 or 3 => new() { RequestPut = Put() },
            _ => new() { RequestTxn = Transaction(nests: false) },
        };
        Compare compare = new() { Key = Key(), Target = Compare.Types.CompareTarget.Version, Result = Compare.Types.CompareResult.Less, Version = 3 };
        return new TxnRequest { Compare = { compare }, Success = { Operation(), Operation() }, Failure = { Operation() } };
    }

    private Google.Protobuf.ByteString Key() => Bytes(Pick("k", 10));

    private string Pick(string kind, int count) => $"{kind}{random.Next(count)}";
}
