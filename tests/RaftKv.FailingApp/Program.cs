using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using RaftKv.Hosting;
using RaftKv.FailingApp;
using RaftKv.Node;

// An application for ExitCodeTests. Its leader job proposes a command, and then throws or stops the application, as the setting Failure says.
HostApplicationBuilder builder = Host.CreateApplicationBuilder(args);
string? failure = builder.Configuration["Failure"];
RaftNodeBuilder node = builder.AddRaftNode((_, _) => new FailingMachine(failure == "Apply"),
    static options => options.RequestTimeout = TimeSpan.FromMinutes(1));
node.AddLeaderJob(async (services, _, token) =>
{
    await services.GetRequiredService<HostedNode<FailingMachine>>().ProposeAsync("command"u8.ToArray(), token);
    if (failure == "job")
        throw new InvalidOperationException("The job has failed.");
    services.GetRequiredService<IHostApplicationLifetime>().StopApplication();
});
await builder.Build().RunAsync();
return 0;
