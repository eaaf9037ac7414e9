using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using RaftKv.Hosting;
using RaftKv.FailingApp;
using RaftKv.Node;

// An application for ExitCodeTests. Its leader job proposes a command and stops the application. The setting Failure makes Apply throw,
// or the job's first run.
HostApplicationBuilder builder = Host.CreateApplicationBuilder(args);
string? failure = builder.Configuration["Failure"];
RaftNodeBuilder node = builder.AddRaftNode((_, _) => new FailingMachine(failure == "Apply"),
    static options => options.RequestTimeout = TimeSpan.FromMinutes(1));
int runs = 0;
node.AddLeaderJob(async (services, _, token) =>
{
    await services.GetRequiredService<HostedNode<FailingMachine>>().ProposeAsync("command"u8.ToArray(), token);
    if (failure == "job" && ++runs == 1)
        throw new InvalidOperationException("The job has failed.");
    services.GetRequiredService<IHostApplicationLifetime>().StopApplication();
});
await builder.Build().RunAsync();
return 0;
