using System.CommandLine;

namespace RaftKv.Samples.Cluster.Operate;

/// <summary>The subcommands <c>authority</c> and <c>certify</c>, which create certificates for trying out TLS.</summary>
internal static class CertificateCommands
{
    public static IEnumerable<Command> All() => [Authority(), Certify()];

    private static Command Authority()
    {
        Option<string> folder = Folder();
        Option<bool> forget = new("--forget") { Description = "Do not create a certificate authority; trust only the newest one from now on." };
        Command command = new("authority", "Create a certificate authority, which is trusted in addition to the earlier ones.") { folder, forget };
        command.SetAction((parsed, _) => Offline.RunAsync(() =>
        {
            CertificateFolder certificates = new(parsed.GetValue(folder)!);
            if (parsed.GetValue(forget))
                certificates.Forget();
            else
                certificates.MakeAuthority();
        }));
        return command;
    }

    private static Command Certify()
    {
        Option<string> folder = Folder();
        Option<string> cluster = new("--cluster") { Description = "The cluster's name.", Required = true };
        Option<int> id = new("--id") { Description = "The member's ID.", Required = true };
        id.CustomParser = CommandLineTypes.Number("--id", 1, 1_000_000);
        Command command = new("certify", "Create a member's key and certificate, signed by the newest authority.") { folder, cluster, id };
        command.SetAction((parsed, _) => Offline.RunAsync(
            () => new CertificateFolder(parsed.GetValue(folder)!).Certify(parsed.GetValue(cluster)!, parsed.GetValue(id))));
        return command;
    }

    private static Option<string> Folder() => new("--folder") { Description = "The folder with the certificates.", Required = true };
}
