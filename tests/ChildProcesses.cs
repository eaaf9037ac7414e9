using System.Runtime.CompilerServices;

namespace RaftKv;

/// <summary>The programs that tests start live for seconds, so they get the JIT settings of the tests (Directory.Build.props).</summary>
internal static class ChildProcesses
{
    [ModuleInitializer]
    internal static void Configure()
    {
        Environment.SetEnvironmentVariable("DOTNET_TieredPGO", "0");
        Environment.SetEnvironmentVariable("DOTNET_EnableWriteXorExecute", "0");
    }
}
