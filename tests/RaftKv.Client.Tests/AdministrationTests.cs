using RaftKv.Client.Administration;
using RaftKv.Client.Tests.Support;

namespace RaftKv.Client.Tests;

/// <summary>What operators do through the client.</summary>
[Long]
public sealed class AdministrationTests(Homes homes)
{
    [Slow]
    [Theory, MemberData(nameof(Homes.Remote), MemberType = typeof(Homes))]
    public async Task The_client_lists_the_members_and_reports_the_status_of_each_endpoint(Home home)
    {
        Uri live = await homes.AddressAsync(home);
        await using RaftKvClient client = new($"{live.Authority},127.0.0.1:{TestServer.FreePort()}");
        long revision = (await client.PutAsync("told", "1")).Revision;

        ClusterMember member = Assert.Single(await client.Administration.ListMembersAsync());
        Assert.Equal([live.GetLeftPart(UriPartial.Authority)], member.ClientUrls);
        IReadOnlyList<EndPointStatus> all = await client.Administration.GetStatusAsync();
        Assert.Equal((member.Id, member.Id, revision, null), (all[0].MemberId, all[0].LeaderId, all[0].Revision, all[0].Failure));
        Assert.Equal(RaftKvError.Timeout, all[1].Failure!.Error);
        Assert.Empty(await client.Administration.DisarmAsync());
    }

    [Theory, MemberData(nameof(Homes.Remote), MemberType = typeof(Homes))]
    public async Task A_backup_returns_the_number_of_bytes_that_it_wrote_to_the_stream(Home home)
    {
        await using RaftKvClient client = new((await homes.AddressAsync(home)).Authority);
        using MemoryStream backup = new();
        Assert.Equal(await client.Administration.BackupAsync(backup), backup.Length);
        Assert.True(backup.Length > 32);
    }

    [Theory, MemberData(nameof(Homes.Remote), MemberType = typeof(Homes))]
    public async Task Users_roles_and_key_permissions_can_be_added_changed_and_removed(Home home)
    {
        await using RaftKvClient client = new((await homes.AddressAsync(home)).Authority);
        UserAdministration users = client.Administration.Users;
        await users.AddRoleAsync("reader");
        await users.GrantKeysAsync("reader", KeyRange.Prefix("read/"), KeyAccess.Read);
        await users.AddAsync("ann", "secret");
        await users.GrantRoleAsync("ann", "reader");
        Assert.Contains("ann", await users.ListAsync());
        Assert.Equal(["reader"], await users.ListRolesAsync("ann"));

        RaftKvException twice = await Assert.ThrowsAsync<RaftKvException>(() => users.AddAsync("ann", "secret"));
        Assert.Contains("user name already exists", twice.Message, StringComparison.Ordinal);
        await users.RevokeKeysAsync("reader", KeyRange.Prefix("read/"));
        await users.RemoveRoleAsync("reader");
        await users.ChangePasswordAsync("ann", "other");
        Assert.Empty(await users.ListRolesAsync("ann"));
        await users.RemoveAsync("ann");
    }
}
