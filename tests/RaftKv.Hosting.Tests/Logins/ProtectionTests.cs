using Microsoft.AspNetCore.DataProtection;
using Microsoft.AspNetCore.DataProtection.KeyManagement;
using Microsoft.Extensions.DependencyInjection;

namespace RaftKv.Hosting.Tests;

/// <summary>Keys of data protection that all instances share.</summary>
public sealed class ProtectionTests
{
    [Fact]
    public async Task Data_protected_by_one_instance_can_be_unprotected_by_another()
    {
        using TemporaryFolder folder = new();
        string secret;
        await using (TestHost first = await StartAsync(folder))
        {
            secret = first.Services.GetDataProtector("cookies").Protect("hello");
            Assert.Equal(1, await first.Store.CountAsync(KeyRange.Prefix("data-protection/")));
        }

        await using TestHost second = await StartAsync(folder);

        Assert.Equal("hello", second.Services.GetDataProtector("cookies").Unprotect(secret));
    }

    [Fact]
    public async Task Replicas_that_race_to_create_the_first_key_end_up_sharing_one_key()
    {
        await using KeyValueStore store = await TestHost.OpenStoreAsync();
        Interposed slow = new(store);
        await using ServiceProvider first = Replica(store), second = Replica(slow);
        string? ofFirst = null;
        // The first replica serves its visitor after the second one has read the empty key ring.
        slow.After = _ => Task.FromResult(ofFirst ??= first.GetDataProtector("cookies").Protect("first"));

        string ofSecond = second.GetDataProtector("cookies").Protect("second");

        // Data protection would reload its keys for an unknown one, but only in the first two minutes.
        Assert.Equal(1, await store.CountAsync(KeyRange.Prefix("data-protection/")));
        Assert.Equal("second", first.GetDataProtector("cookies").Unprotect(ofSecond));
        Assert.Equal("first", second.GetDataProtector("cookies").Unprotect(ofFirst!));
    }

    [Fact]
    public async Task A_key_that_the_application_creates_is_stored_beside_the_others()
    {
        await using KeyValueStore store = await TestHost.OpenStoreAsync();
        await using ServiceProvider replica = Replica(store);
        replica.GetDataProtector("cookies").Protect("hello");
        IKeyManager keys = replica.GetRequiredService<IKeyManager>();

        IKey created = keys.CreateNewKey(DateTimeOffset.UtcNow, DateTimeOffset.UtcNow.AddDays(30));

        Assert.Contains(keys.GetAllKeys(), key => key.KeyId == created.KeyId);
    }

    private static ServiceProvider Replica(IKeyValueStore store) => new ServiceCollection().AddSingleton(store)
        .AddDataProtection().SetApplicationName("test").PersistKeysToRaftKv().Services.BuildServiceProvider();

    private static Task<TestHost> StartAsync(TemporaryFolder folder) => TestHost.StartAsync(
        folder, static builder => builder.Services.AddDataProtection().SetApplicationName("test").PersistKeysToRaftKv());
}
