using System.Net;
using RaftKv.Commands;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Hosting.Tests;

/// <summary>The etcd API of a member that is already open when a restore begins.</summary>
public sealed class PartialRestoreApiTests
{
    [Long]
    [Fact]
    public async Task During_a_restore_the_API_is_live_but_not_ready_and_serves_no_key()
    {
        await using KeyValueStore store = await KeyValueStore.OpenAsync(new() { Storage = new MemoryDirectory(), RequestTimeout = Until.WaitLimit });
        await using EtcdPort port = await EtcdPort.OpenAsync(store);
        using HttpClient http = new(new SocketsHttpHandler { UseProxy = false });
        string[] refusedPaths = ["/v3/kv/range", "/v3/kv/put", "/v3/kv/deleterange", "/health", "/readyz"];
        BackupEntryWriter first = new(), last = new();
        first.WriteKeyVersion(new StoredVersion { Key = "a"u8, Value = "v"u8, Revision = 2, Order = 0, CreateRevision = 2, Version = 1 });
        last.WriteEnd(StoreRecovery.RevisionBump);

        await store.ObjectHostServices.Proposer.RunAsync(new LoadBackupCommand(new byte[1], 0, first.WrittenMemory), default);

        await ExpectAsync(HttpStatusCode.ServiceUnavailable, refusedPaths);
        await ExpectAsync(HttpStatusCode.OK, "/livez", "/health?serializable=true", "/metrics");
        await store.ObjectHostServices.Proposer.RunAsync(new LoadBackupCommand(new byte[1], first.WrittenMemory.Length, last.WrittenMemory), default);
        await Until.True(() => store.Status.IsReady, "the member is ready");
        await ExpectAsync(HttpStatusCode.OK, refusedPaths);

        async Task ExpectAsync(HttpStatusCode status, params string[] paths)
        {
            foreach (string path in paths)
            {
                using StringContent body = new("""{"key":"YQ=="}""");
                Uri url = new(port.Url + path);
                using HttpResponseMessage response =
                    await (path.StartsWith("/v3", StringComparison.Ordinal) ? http.PostAsync(url, body) : http.GetAsync(url));
                Assert.Equal((path, status), (path, response.StatusCode));
            }
        }
    }
}
