using Microsoft.Extensions.Logging;
using RaftKv.Cli.Logs;
using RaftKv.Cli.Settings;
using RaftKv.Node.Start;

namespace RaftKv.Cli;

/// <summary><c>raftkv serve</c>: runs a member until it is stopped.</summary>
internal static class ServeCommand
{
    /// <returns>The exit code. As in etcd, 1 means invalid settings, and 2 means a command line that cannot be parsed.</returns>
    public static async Task<int> RunAsync(string[] args, Surroundings environment)
    {
        if (args.Any(arg => arg is "--version" or "-version"))
        {
            environment.Output.Write(VersionText.Format(environment.Variables["ETCD_STATED_VERSION"] as string));
            return 0;
        }
        if (args.Any(arg => arg is "--help" or "-help" or "-h"))
        {
            environment.Output.Write(ServerHelpText.Text);
            return 0;
        }
        JsonLogger log = new(LogLevel.Information, [environment.Errors], environment.Errors);
        try
        {
            FlagValues flags = SettingsReader.Read(args, environment.Variables);
            log = JsonLoggerFactory.Open(flags, environment);
            ServerSettings settings = new(flags) { RequestTimeout = environment.ServerRequestTimeout };
            return await new Server(settings, log, environment.Stop).RunAsync().ConfigureAwait(false);
        }
        catch (UsageException e)
        {
            environment.Errors.WriteLine(e.Message);
            environment.Errors.Write(ServerHelpText.Text);
            return 2;
        }
        catch (Exception e) when (e is SettingsException or IOException or UnauthorizedAccessException)
        {
            log.LogExitReason(LogLevel.Warning, "failed to verify flags", ("error", DirectoryErrors.Describe(e)));
            return 1;
        }
        finally
        {
            log.Dispose();
        }
    }
}
