using System.Globalization;
using RaftKv.MutantDraw;

// The steps of eng/draw-mutants, which runs them in the repository's root.
switch (args)
{
    case ["write", var count, var seed]:
        Draw.Write(int.Parse(count, CultureInfo.InvariantCulture), seed);
        return 0;
    case ["test", var project]:
        return new Trial(project).Run();
    default:
        Console.Error.WriteLine("Run eng/draw-mutants [COUNT [SEED]].");
        return 2;
}
