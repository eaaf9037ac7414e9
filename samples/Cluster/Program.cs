using System.CommandLine;
using RaftKv.Samples.Cluster;
using RaftKv.Samples.Cluster.Operate;

// Exit codes: 0 if all checks passed, 1 if a check or the run failed, 2 for an invalid command line, 130 if interrupted.
RootCommand root = MainJobCommand.Create();
root.Subcommands.Add(NodeCommand.Create());
root.Subcommands.Add(LoopCommand.Create());
foreach (Command command in OperateCommands.All())
    root.Subcommands.Add(command);

ParseResult parsed = root.Parse(args);
if (parsed.Errors.Count > 0)
{
    await Console.Error.WriteLineAsync(parsed.Errors[0].Message);
    return ExitCodes.Usage;
}
return await parsed.InvokeAsync(new InvocationConfiguration { EnableDefaultExceptionHandler = false });
