namespace RaftKv.Hosting.Tests.Nodes;

/// <summary>Builds the service of docs/using/hosting-a-state-machine.md, with the page's additions where the page says to put them.</summary>
internal static class CounterProgram
{
    private const string ImplicitUsings = """
        global using System;
        global using System.Net.Http;
        global using System.Threading;
        global using Microsoft.AspNetCore.Http;
        global using Microsoft.Extensions.Configuration;
        global using Microsoft.Extensions.Logging;
        """;

    private const string TestEndpoints = """
        app.MapPost("/stop", () => app.Lifetime.StopApplication());
        app.MapPost("/raw/{hex}", async (string hex, HostedNode<Counter> counter) =>
            $"{(await counter.ProposeAsync(Convert.FromHexString(hex))).Payload.Length}");
        app.MapPost("/state", async (HostedNode<Counter> counter) =>
            await counter.ReadAsync(machine => machine.Read(() => $"{machine.Applied}={machine.Total}")));
        """;

    /// <summary>Writes the program into a new folder, and returns the file to run.</summary>
    public static string Build(string folder, bool hasNewCommand)
    {
        string text = ReadBlocks("# Host your own")[0];
        InsertBefore(";\nWebApplication app", ReadBlocks("### Handle a job's failures")[0]);
        InsertBefore("app.Run();", TestEndpoints);
        if (hasNewCommand)
        {
            string[] additions = ReadBlocks("## Add a command in a rolling update");
            InsertBefore("WebApplication app", additions[0]);
            InsertBefore("if (command.Length", additions[1]);
            InsertBefore("app.Run();", additions[2]);
        }
        return BankProgram.Build(text.Replace("app.Run();", ReadBlocks("## Back up")[1], StringComparison.Ordinal), folder, ImplicitUsings);

        void InsertBefore(string place, string code) => text = text.Insert(text.IndexOf(place, StringComparison.Ordinal), code);
    }

    private static string[] ReadBlocks(string heading) =>
    [
        .. File.ReadAllText(Path.Combine(PackageFeed.Root, "docs/using/hosting-a-state-machine.md")).Split(heading)[1].Split("```cs").Skip(1)
            .Select(static block => block.Split('\n', 2)[1].Split("```")[0]),
    ];
}
