using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.Configuration;

namespace RaftKv.Samples.Orders;

/// <summary>
/// A small shop whose three replicas embed the store, with a stateless front end. Without arguments, the program starts all of them on this machine.
/// As in production, <c>--RaftKv:Peers</c> makes it a replica, and <c>--RaftKv:Client:EndPoints</c> a front end.
/// </summary>
internal static class Program
{
    public static async Task<int> Main(string[] args)
    {
        WebApplicationBuilder builder = WebApplication.CreateBuilder(new WebApplicationOptions
        {
            Args = args,
            ContentRootPath = AppContext.BaseDirectory,
        });
        if (builder.Configuration[FrontEnd.Replicas] is not null)
        {
            await FrontEnd.Build(builder).RunAsync();
            return 0;
        }
        if (!builder.Configuration.GetSection("RaftKv").Exists())
        {
            using Launcher launcher = new(builder.Configuration);
            return await launcher.RunAsync();
        }
        await Replica.Build(builder).RunAsync();
        return Environment.ExitCode;
    }
}
