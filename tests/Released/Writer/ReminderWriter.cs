using System.Net;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using RaftKv.Etcd;
using RaftKv.Samples.Cluster.Processes;

namespace RaftKv.Released;

/// <summary>Writes a paused queue with dated items (dated), and a paused job whose requested run has started but not completed (paused).</summary>
internal static class ReminderWriter
{
    public static async Task WriteAsync(string target)
    {
        await using (KeyValueStore store = await KeyValueStore.OpenAsync(Layout.Alone(Path.Combine(target, "dated"))))
        {
            await Reminders.FillQueueAsync(store, TimeProvider.System.GetUtcNow());
            await File.WriteAllTextAsync(Path.Combine(target, "dated.txt"), await Reminders.DescribeQueueAsync(store));
        }

        await WritePausedJobAsync(Path.Combine(target, "paused"));
    }

    // Only the tool and the console can control a job, so the application serves the etcd API for the tool.
    private static async Task WritePausedJobAsync(string directory)
    {
        IPEndPoint address = FreePorts.Pick(1)[0];
        WebApplicationBuilder builder = WebApplication.CreateSlimBuilder();
        builder.Logging.ClearProviders();
        builder.WebHost.UseUrls("http://127.0.0.1:0");
        Reminders.AddTo(builder, directory);
        builder.Services.AddEtcdApi().AddEtcdServer(address);
        await using WebApplication application = builder.Build();
        await application.StartAsync();
        KeyValueStore store = application.Services.GetRequiredService<KeyValueStore>();
        await store.PutAsync(Reminders.HangKey, "");
        await Billing.WaitForKeysAsync(store, $"raftkv/jobs/{Reminders.Job}/state", 1);
        await ServerProcess.RunAsync("jobs", "run", Reminders.Job, $"--endpoints=http://{address}");
        await Billing.WaitForKeysAsync(store, "started", 1);
        await ServerProcess.RunAsync("jobs", "pause", Reminders.Job, $"--endpoints=http://{address}");
        await store.DeleteAsync(Reminders.HangKey);
        await application.StopAsync();
    }
}
