using System.Net;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Configuration;
using RaftKv;
using RaftKv.Hosting;
using RaftKv.Node;
using RaftKv.PeersApp;

// A replica for tests/RaftKv.Network.Tests. It uses only what the last release has, so that it can be built against that too.
WebApplicationBuilder builder = WebApplication.CreateBuilder(args);
RaftKvBuilder raftKv = builder.AddRaftKv(options =>
{
    options.LogSegmentBytes = 64 * 1024;
    if (builder.Configuration["BackupServer"] is { } server)
        options.Backup = new BackupOptions { Target = new UploadingBackupTarget(builder.Configuration["BackupFolder"]!, IPEndPoint.Parse(server)) };
});
if (builder.Configuration.GetValue<bool>("UseHttpPort"))
    raftKv.UseHttpPort();
WebApplication app = builder.Build();

app.MapGet("/status", static (KeyValueStore store) => new
{
    Id = store.Status.NodeId.Value,
    Leader = store.Leader?.Value,
    store.Status.IsReady,
    store.Status.Conflict,
    Members = store.Members.List()
        .Select(static member => new { Id = member.NodeId.Value, Votes = member.Kind == MemberKind.Voter, Address = $"{member.Address}" }),
});
app.MapGet("/keys/{key}", static async (string key, IKeyValueStore store) => (await store.GetAsync(key))?.ValueText ?? "");
app.MapPut("/keys/{key}/{value}", static async (string key, string value, IKeyValueStore store) => $"{(await store.PutAsync(key, value)).Revision}");
app.MapPost("/transfer", static async (KeyValueStore store) => $"{await store.TransferLeadershipAsync()}");
app.MapPost("/fill", BulkWrites.FillAsync);
app.MapPost("/steady", BulkWrites.WriteSteadilyAsync);
app.MapPost("/backup", static (KeyValueStore store) => store.BackupStatus?.Revision ?? 0);

// An event stream, which keeps the server draining until its client leaves.
app.MapGet("/events", static async (HttpContext context, IKeyValueStore store) =>
{
    await context.Response.Body.FlushAsync();
    await foreach (RaftKv.Watch.WatchBatch batch in store.WatchAsync(KeyRange.Prefix("event"), cancellationToken: context.RequestAborted))
        await context.Response.WriteAsync($"{batch.Events[^1].Current?.ValueText}\n");
});
await app.RunAsync();
