using System.Diagnostics;
using System.Runtime.InteropServices;
using RaftKv.Smoke;

// One life of a three-member cluster in the directory that is named. Each run continues with the files of the run before it, which may have been
// on another platform, and ends by killing itself while it writes. eng/smoke runs it.
SmokeCluster cluster = await SmokeCluster.OpenAsync(Path.GetFullPath(args.Single()));
int found = await cluster.CheckAcknowledgedAsync();
await cluster.ReplaceDiskAsync();
await cluster.BackUpAndRestoreAsync();
await cluster.StartWritingAsync();
Console.WriteLine($"passed on {RuntimeInformation.RuntimeIdentifier}, with {found} writes from earlier runs");
Process.GetCurrentProcess().Kill();
