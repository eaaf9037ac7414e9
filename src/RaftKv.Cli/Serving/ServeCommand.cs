using Microsoft.Extensions.Logging;
using RaftKv.Cli.Logs;
using RaftKv.Cli.Settings;

namespace RaftKv.Cli;

/// <summary><c>raftkv serve</c>: runs a member until it is stopped.</summary>
internal static class ServeCommand
{
    /// <returns>The exit code. As in etcd, 1 means invalid settings, and 2 means a command line that cannot be parsed.</returns>
    public static async Task<int> RunAsync(string[] args, Surroundings around)
    {
        if (args.Any(given => given is "--version" or "-version"))
        {
            around.Output.Write(VersionText.Text(around.Variables["ETCD_STATED_VERSION"] as string));
            return 0;
        }
        if (args.Any(given => given is "--help" or "-help" or "-h"))
        {
            around.Output.Write(HelpText.Text);
            return 0;
        }
        JsonLog log = new(LogLevel.Information, [around.Errors], around.Errors);
        try
        {
            FlagValues values = SettingsReader.Read(args, around.Variables);
            log = LogOutputs.Open(values, around);
            ServerSettings settings = new(values) { RequestTimeout = around.ServerRequestTimeout };
            return await new Server(settings, log, around.Stop).RunAsync().ConfigureAwait(false);
        }
        catch (UsageException e)
        {
            around.Errors.WriteLine(e.Message);
            around.Errors.Write(HelpText.Text);
            return 2;
        }
        catch (SettingsException e)
        {
            log.Exit(LogLevel.Warning, "failed to verify flags", ("error", e.Message));
            return 1;
        }
        finally
        {
            log.Dispose();
        }
    }
}
